// Package top has the command top, which shows in a terminal what the page of a member shows.
package top

import (
	"bufio"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// pagePath is where a member tells what its page shows.
const pagePath = "/ui/"

// topView calls show for each screen, until that fails or the member does.
type topView func(ctx context.Context, post connection.Post, show func(topScreen) error) error

// topScreen is what there is to show at one moment.
type topScreen struct {
	data     json.RawMessage
	write    func(io.Writer)
	complete bool // the first picture lacks the numbers of requests
}

func (v topView) follow(ctx context.Context, s *connection.Session, endpoint string, show func(topScreen) error) error {
	post, err := s.PostTo(ctx, endpoint)
	if err != nil {
		return err
	}
	return v(ctx, post, show)
}

// New returns the command top.
func New(run *program.Run) *cobra.Command {
	var ofClients bool
	cmd := &cobra.Command{
		Use:   "top",
		Short: "Show the cluster live: whether it is well, its members, requests and events",
		Long: "Show the cluster live: whether it is well, and if not, what to do; its members, requests and events. It is what members\n" +
			"show at http://MEMBER:2379/ui.\n\nOn a terminal it goes on until Ctrl-C, with another endpoint if one fails. Elsewhere, and with\n-w json, it is printed once.",
		Example:           "  quorumctl top\n  quorumctl top --clients\n  quorumctl top > status.txt",
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, _ []string) error {
			printer, set, err := connection.Prepare(run, cmd, output.NewReport)
			if err != nil {
				return err
			}
			if len(set.Spec.Endpoints) == 0 {
				return connection.NoEndpoints()
			}
			s, f := set.Open(set.Spec.Endpoints)
			if f != nil {
				return f
			}
			defer s.Close()
			view := followPictures
			if ofClients {
				view = followClients
			}
			if size := screenSize(run); size != nil && cmd.Flag("write-out").Value.String() == "simple" {
				return topLive(run, s, view, size)
			}
			return topOnce(s, view, printer)
		},
	}
	cmd.Flags().BoolVar(&ofClients, "clients", false, "show the busiest keys, locks and elections, watches and leases instead")
	return cmd
}

// screenSize returns nil if the output is no terminal that can be drawn on.
func screenSize(run *program.Run) func() (width, height int) {
	f, ok := run.Output.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) || run.Getenv("TERM") == "dumb" {
		return nil
	}
	return func() (int, int) {
		width, height, err := term.GetSize(int(f.Fd()))
		if err != nil || width == 0 || height == 0 { // a terminal need not know
			return 80, 24
		}
		return width, height
	}
}

var errShown = errors.New("shown")

// topOnce prints the first complete screen.
func topOnce(s *connection.Session, view topView, printer output.Report) error {
	ctx, cancel := s.Context()
	defer cancel()
	var failed error
	for _, ep := range s.Endpoints() {
		failed = view.follow(ctx, s, ep, func(screen topScreen) error {
			if !screen.complete {
				return nil
			}
			if err := printer.Print(screen.data, screen.write); err != nil {
				return err
			}
			return errShown
		})
		if errors.Is(failed, errShown) {
			return nil
		}
	}
	return explainTop(s, failed)
}

func explainTop(s *connection.Session, err error) error {
	f := s.Explain(err)
	refusal, refused := errors.AsType[*connection.HTTPError](err)
	if refused && refusal.Login {
		f.Hint("authentication is on: say who you are with --user")
	}
	if refused && refusal.Code == http.StatusNotFound {
		f.Hint("the member runs an earlier build or etcd, or with --enable-ui=false; see `quorumctl endpoint status --cluster -w table`")
	}
	if len(f.Hints) == 0 {
		f.Hint("`quorumctl endpoint health` says what is wrong with each endpoint")
	}
	return f
}

const (
	otherScreen = "\x1b[?1049h\x1b[?25l" // without a cursor
	firstScreen = "\x1b[?25h\x1b[?1049l"
)

// topLive redraws the screen with each change. If a member fails, the next one is asked.
func topLive(run *program.Run, s *connection.Session, view topView, size func() (width, height int)) error {
	stop := run.UntilSignal()
	defer stop.Release()
	draw := func(write func(w io.Writer)) {
		var text bytes.Buffer
		write(&text)
		width, height := size()
		io.WriteString(run.Output, "\x1b[H"+fit(text.String(), width, height)+"\x1b[J")
	}
	shown := false
	defer func() {
		if shown {
			io.WriteString(run.Output, firstScreen)
		}
	}()
	for i := 0; ; i++ {
		ep := s.Endpoints()[i%len(s.Endpoints())]
		err := view.follow(stop.Ctx, s, ep, func(screen topScreen) error {
			if !shown {
				shown = true
				io.WriteString(run.Output, otherScreen)
			}
			draw(screen.write)
			return nil
		})
		switch {
		case stop.Ctx.Err() != nil:
			return nil // Ctrl-C is how it ends
		case !shown && i+1 == len(s.Endpoints()):
			return explainTop(s, err)
		case shown:
			draw(func(w io.Writer) { fmt.Fprintf(w, "%s does not answer: %s\n", ep, printable(err.Error())) })
			run.Sleep(time.Second)
		}
	}
}

// fit cuts text to a screen. Each line ends what was there before.
func fit(text string, width, height int) string {
	lines := strings.Split(strings.TrimRight(text, "\n"), "\n")
	var out strings.Builder
	for _, line := range lines[:min(len(lines), max(1, height-1))] {
		if runes := []rune(line); len(runes) > width {
			line = string(runes[:width])
		}
		out.WriteString(line + "\x1b[K\r\n")
	}
	return out.String()
}

// followPictures is the topView of the cluster. The end of the stream is an error.
func followPictures(ctx context.Context, post connection.Post, show func(topScreen) error) error {
	return post(ctx, pagePath+"stream", func(body io.Reader) error {
		var hour topHour
		var p *picture
		screen := topScreen{write: func(w io.Writer) { p.write(w, &hour, time.Now()) }}
		lines := bufio.NewReader(body)
		event := ""
		for {
			line, err := lines.ReadString('\n')
			if err != nil {
				return fmt.Errorf("the member has ended the stream: %w", err)
			}
			line = strings.TrimSuffix(line, "\n")
			if name, ok := strings.CutPrefix(line, "event: "); ok {
				event = name
			}
			data, ok := strings.CutPrefix(line, "data: ")
			switch {
			case !ok:
			case event == "refused":
				var why struct{ Message string }
				_ = json.Unmarshal([]byte(data), &why) // an empty reason is one as well
				return exit.Errorf(exit.Failure, "%s", why.Message)
			case event == "picture":
				p, screen.data = new(picture), json.RawMessage(data)
				err = json.Unmarshal(screen.data, p)
			case event == "hour":
				err = json.Unmarshal([]byte(data), &hour)
			}
			if err != nil {
				return notUnderstood(err)
			}
			if ok && p != nil { // any event brings the times up to date
				screen.complete = p.Reads != nil && hour.Reads != nil
				if err := show(screen); err != nil {
					return err
				}
			}
		}
	})
}

func notUnderstood(err error) error {
	return fmt.Errorf("what the member sends is not understood: %w", err)
}
