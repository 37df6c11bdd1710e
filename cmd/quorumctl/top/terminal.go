package top

import (
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/mattn/go-runewidth"
	"golang.org/x/term"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const (
	// The other screen has no cursor. Nor does it break lines, for a terminal may take a character for wider than we do.
	otherScreen = "\x1b[?1049h\x1b[?25l\x1b[?7l"
	firstScreen = "\x1b[?7h\x1b[?25h\x1b[?1049l"
)

type terminal struct {
	out     *os.File
	in      *os.File // nil: there is no keyboard
	colours bool

	entered bool
	before  *term.State // of the keyboard
	drawn   []string    // the rows on the screen
}

// findTerminal returns nil if the output is no terminal that can be drawn on.
func findTerminal(run *program.Run) *terminal {
	out, ok := run.Output.(*os.File)
	if !ok || !term.IsTerminal(int(out.Fd())) || run.Getenv("TERM") == "dumb" {
		return nil
	}
	t := &terminal{out: out, colours: run.Getenv("NO_COLOR") == ""}
	if in, ok := run.Stdin.(*os.File); ok && term.IsTerminal(int(in.Fd())) && inForeground(in) {
		t.in = in
	}
	return t
}

func (t *terminal) size() (width, height int) {
	width, height, err := term.GetSize(int(t.out.Fd()))
	if err != nil || width == 0 || height == 0 { // a terminal need not know
		return 80, 24
	}
	return width, height
}

func (t *terminal) enter() (err error) {
	if t.in != nil {
		if t.before, err = term.MakeRaw(int(t.in.Fd())); err != nil {
			return fmt.Errorf("read keys from the terminal: %w", err)
		}
	}
	t.entered, t.drawn = true, nil
	io.WriteString(t.out, otherScreen)
	return nil
}

func (t *terminal) leave() {
	if !t.entered {
		return
	}
	t.entered = false
	io.WriteString(t.out, firstScreen)
	if t.in != nil {
		_ = term.Restore(int(t.in.Fd()), t.before) // it fails if the terminal is gone
	}
}

// draw writes only the rows that have changed: the line may be slow, and somebody may be selecting text.
func (t *terminal) draw(rows sheet, width int) {
	var out strings.Builder
	drawn := make([]string, len(rows))
	for i, r := range rows {
		drawn[i] = runewidth.Truncate(r.text, width, "…")
		if r.style != plain && (t.colours || r.style == selected || r.style == strong) {
			drawn[i] = "\x1b[" + string(r.style) + "m" + drawn[i] + "\x1b[m"
		}
		if i >= len(t.drawn) || drawn[i] != t.drawn[i] {
			fmt.Fprintf(&out, "\x1b[%d;1H\x1b[K%s", i+1, drawn[i])
		}
	}
	t.drawn = drawn
	io.WriteString(t.out, out.String())
}
