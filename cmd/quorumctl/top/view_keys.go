package top

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// keysView walks the tree of keys.
type keysView struct {
	s      *screen
	path   []*folderView // from the outermost
	key    *keyView      // nil: the innermost folder is shown
	format format        // that each key begins with

	wanted  *wanted // nil: the user is where he wants to be
	looking bool    // the member is being asked for it
}

// wanted is a prefix or key that the user has named.
type wanted struct{ name string }

type folderView struct {
	folder
	cursor, top, height int
	seek                string // the cursor follows the pages to this entry
	toEnd               bool   // the cursor follows the pages to the last one
	passed              bool   // on the way to a name that the user gave
	loading             bool
	failed              error
}

func newKeysView(s *screen, o options) *keysView {
	v := &keysView{s: s, path: []*folderView{{}}}
	if o.hex {
		v.format = asHex
	}
	if o.key != "" {
		v.wanted = &wanted{o.key}
	}
	return v
}

func (v *keysView) innermost() *folderView { return v.path[len(v.path)-1] }

// retry asks again for what a member has failed to tell.
func (v *keysView) retry() {
	for _, f := range v.path {
		f.failed = nil
	}
	if v.key != nil {
		v.key.failed = nil
	}
}

// goTo shows the key of that name, or else the keys that begin with it.
func (v *keysView) goTo(w *wanted) {
	v.looking = true
	request(v.s, func(ctx context.Context, m *member) (*history, error) { return m.lookUp(ctx, w.name) }, func(h *history, _ error) {
		if v.looking = false; v.wanted != w {
			return
		}
		v.wanted, v.key, v.path = nil, nil, nil
		above := append(foldersAbove(w.name), w.name)
		for i, prefix := range above[:len(above)-1] {
			v.path = append(v.path, &folderView{folder: folder{prefix: prefix}, seek: above[i+1], passed: true})
		}
		if h != nil {
			v.key = newKeyView(v, w.name)
		} else if w.name != "" { // after an error too: the list says what is wrong
			v.path = append(v.path, &folderView{folder: folder{prefix: w.name}})
		}
	})
}

func (v *keysView) load(f *folderView) {
	f.loading = true
	q := f.request()
	q.Sizes = true
	request(v.s, func(ctx context.Context, m *member) (uiapi.Listing, error) { return m.list(ctx, q) }, func(l uiapi.Listing, err error) {
		if f.loading, f.failed = false, err; err != nil {
			if forbidden(err) && f.passed && len(v.path) > 1 && v.innermost() == f && v.key == nil {
				v.path = v.path[:len(v.path)-1] // the user came from below, and may not read this one
			}
			return
		}
		f.add(l)
		if f.seek != "" {
			at, _ := slices.BinarySearchFunc(f.entries, []byte(f.seek), func(e uiapi.Entry, seek []byte) int { return bytes.Compare(e.Key, seek) })
			if f.cursor = max(0, min(at, len(f.entries)-1)); at < len(f.entries) {
				f.seek = ""
			}
		}
		if f.toEnd {
			f.cursor = max(0, len(f.entries)-1)
		}
	})
}

func (v *keysView) press(k key) {
	f := v.innermost()
	back := k == keyLeft || k == keyEscape || k == keyBackspace
	switch {
	case k == "/":
		v.s.prompt = &prompt{question: "Go to prefix or key", answer: f.prefix, done: func(name string) { v.wanted = &wanted{name} }}
	case v.wanted != nil:
		if back {
			v.wanted = nil
		}
	case v.key != nil && back && !v.key.inHistory:
		v.key = nil
	case v.key != nil && back:
		v.key.inHistory = false
	case v.key != nil:
		v.key.press(k)
	case back:
		v.path = v.path[:max(1, len(v.path)-1)]
	case k == "r":
		again := &folderView{folder: folder{prefix: f.prefix, within: f.within}}
		if len(f.entries) > 0 {
			again.seek = string(f.entries[f.cursor].Key)
		}
		v.path[len(v.path)-1] = again
	case (k == keyEnter || k == keyRight) && len(f.entries) > 0:
		f.seek, f.toEnd = "", false
		if e := f.entries[f.cursor]; e.Folder {
			v.path = append(v.path, &folderView{folder: f.child(e)})
		} else {
			v.key = newKeyView(v, string(e.Key))
		}
	default:
		f.cursor = moved(k, f.cursor, len(f.entries)-1, f.height)
		f.seek, f.toEnd = "", k == keyEnd || k == "G"
	}
}

func (v *keysView) hints() []string {
	if v.key != nil {
		return v.key.hints()
	}
	return []string{"↑↓ move", "Enter open", "← back", "/ go to", "r reload"}
}

func (v *keysView) draw(width, height int) (rows sheet, where string) {
	if v.wanted != nil {
		if !v.looking {
			v.goTo(v.wanted)
		}
		rows.sayIn(quiet, asking)
		return rows, ""
	}
	if v.key != nil {
		return v.key.draw(width, height)
	}
	f := v.innermost()
	if !f.complete && !f.loading && f.failed == nil && (f.toEnd || f.cursor+2*height > len(f.entries)) {
		v.load(f)
	}
	return f.draw(width, height)
}

// countColumn is where the figures end: on a wide screen the eye would lose the row.
const countColumn = 80

func (f *folderView) draw(width, height int) (rows sheet, where string) {
	rows.add(strong, cutOff, f.title())
	switch {
	case f.failed != nil:
		rows.sayIn(bad, "These keys cannot be listed: %s", reason(f.failed))
	case len(f.entries) == 0 && f.complete:
		rows.say(noKeys)
	case len(f.entries) == 0:
		rows.sayIn(quiet, asking)
	}
	rows = rows.wrapped(width)
	f.height = max(1, height-len(rows))
	f.top = max(0, min(f.top, f.cursor, len(f.entries)-f.height), f.cursor-f.height+1)
	for i := f.top; i < min(len(f.entries), f.top+f.height); i++ {
		e := f.entries[i]
		st, text := plain, "  "+entryName(e, f.prefix)
		if i == f.cursor {
			st, text = selected, ">"+strings.TrimPrefix(text, " ")
		}
		figures := ""
		if e.Folder {
			figures = display.Count(e.Count, "key")
		}
		if e.Bytes > 0 {
			figures += fmt.Sprintf("%10s", display.FloatBytes(float64(e.Bytes)))
		}
		if figures != "" {
			text = ends(text, figures, min(width, max(countColumn, len(text)+len(figures)+2)))
		}
		rows.add(st, cutOff, text)
	}
	if len(f.entries) > 0 {
		if where = fmt.Sprintf("%d/%d", f.cursor+1, len(f.entries)); !f.complete {
			where += "+"
		}
	}
	return rows, where
}
