package top

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// errEnough ends a stream that has told all that is needed.
var errEnough = errors.New("enough")

// printOnce prints one view, from the first endpoint that answers.
func printOnce(s *connection.Session, printer output.Report, o options) error {
	ctx, cancel := s.Context()
	defer cancel()
	fetch := [...]func(context.Context, *member, *sheet) (data any, err error){
		ofOverview: overviewOnce(s.Settings), ofKeys: o.keysOnce, ofClients: clientsOnce, ofDrills: drillsOnce,
	}[o.view]
	var failed error
	for _, ep := range s.Endpoints() {
		var text sheet
		data, err := fetch(ctx, newMember(s, ep, s.Settings.CommandTimeout), &text)
		if err == nil || errors.Is(err, errEnough) {
			return printer.Print(data, func(w io.Writer) { io.WriteString(w, text.String()) })
		}
		failed = err
	}
	return explain(s, failed)
}

func overviewOnce(set connection.Settings) func(context.Context, *member, *sheet) (any, error) {
	return func(ctx context.Context, m *member, s *sheet) (data any, err error) {
		var last news
		err = m.follow(ctx, false, func(n news) error {
			if n.event == "picture" {
				data = n.data
			}
			if last = n; n.picture == nil || n.picture.Reads == nil || n.hour.Reads == nil { // the first picture lacks the numbers of requests
				return nil
			}
			return errEnough
		})
		if !errors.Is(err, errEnough) {
			return nil, err
		}
		// The survey has timeouts of its own.
		status := surveyBeside(context.WithoutCancel(ctx), set, last).applyTo(last.picture)
		if status != last.picture {
			data = status
		}
		writeStatus(s, status, last.hour, time.Now(), 0)
		return data, nil
	}
}

// clientsOnce uses the stream, which also without a majority has what the member knows by itself.
func clientsOnce(ctx context.Context, m *member, s *sheet) (data any, err error) {
	err = m.follow(ctx, true, func(n news) error {
		switch {
		case !n.can.Inside:
			return errOnlyOverview
		case n.clients == nil:
			return nil
		}
		data = n.data
		writeClients(s, n.clients, exact)
		return errEnough
	})
	return data, err
}

func drillsOnce(ctx context.Context, m *member, s *sheet) (any, error) {
	var data struct {
		Scenarios []uiapi.Scenario `json:"scenarios"`
		Drill     json.RawMessage  `json:"drill"`
	}
	pictures := 0
	err := m.follow(ctx, false, func(n news) error {
		if n.event == "picture" {
			pictures++
		}
		switch data.Scenarios = n.can.Scenarios; {
		case !n.can.Inside:
			return errOnlyOverview
		case data.Scenarios == nil:
			writeNoDrills(s)
			return errEnough
		case n.drill == nil && n.event != "sign" && pictures < 2: // no event says that there was no drill, but one would come before these
			return nil
		}
		writeScenarios(s, data.Scenarios)
		if n.drill != nil {
			data.Drill = n.data
			writeDrill(s, n.drill)
		}
		return errEnough
	})
	return data, err
}

// printedEntry is an entry in the JSON output, which omits "within" where a member sends null.
type printedEntry struct {
	uiapi.Entry
	Within *uiapi.Range `json:"within,omitempty"`
}

// keysOnce gives each request its own time, as a long list takes many.
func (o options) keysOnce(_ context.Context, m *member, s *sheet) (any, error) {
	ctx := context.Background()
	h, err := m.lookUp(ctx, o.key)
	if err != nil {
		return nil, err
	}
	if h != nil {
		var r renderer
		if o.hex {
			r.format = asHex
		}
		h.writeValue(s, r)
		s.gap()
		h.writeChanges(s, r, 0)
		if h.More != 0 {
			s.say("Older versions are not shown. Run top on a terminal to see them.")
		}
		return h.concealed(), nil
	}
	f := &folder{prefix: o.key}
	for !f.complete {
		l, err := m.list(ctx, f.request())
		if err != nil {
			return nil, err
		}
		f.add(l)
	}
	printed := []printedEntry{}
	for _, e := range f.entries {
		printed = append(printed, printedEntry{e, e.Within})
		text := entryName(e, "")
		if e.Folder {
			text += "   " + display.Count(e.Count, "key")
		}
		s.add(plain, cutOff, text)
	}
	if len(f.entries) == 0 {
		s.say(noKeys)
	}
	return map[string][]printedEntry{"entries": printed}, nil
}
