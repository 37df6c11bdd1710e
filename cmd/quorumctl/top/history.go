package top

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/aymanbagabas/go-udiff"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/kubeobject"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

type history struct {
	Key []byte `json:"key"`
	uiapi.History
}

// history returns the versions of a key from a revision back; 0 is the newest.
func (m *member) history(ctx context.Context, key []byte, revision int64) (*history, error) {
	h := &history{Key: key}
	err := m.ask(ctx, "history", uiapi.HistoryRequest{Key: key, Revision: revision}, h)
	if refusalOf(err).Reason == rpctypes.ErrCompacted.Error() {
		return &history{Key: key, History: uiapi.History{Lost: true}}, nil
	}
	return h, err
}

// lookUp returns nil for a name that is to be taken as a prefix.
func (m *member) lookUp(ctx context.Context, name string) (*history, error) {
	if name == "" || strings.HasSuffix(name, "/") {
		return nil, nil
	}
	h, err := m.history(ctx, []byte(name), 0)
	if err != nil || len(h.Versions) == 0 {
		return nil, err
	}
	return h, nil
}

// concealed is the history without the values of Secrets.
func (h history) concealed() history {
	h.Versions = slices.Clone(h.Versions)
	for i, v := range h.Versions {
		if kubeobject.IsSecret(v.Value) {
			h.Versions[i].Value, h.Versions[i].Hidden = nil, true
		}
	}
	return h
}

func (h *history) writeValue(s *sheet, r renderer) {
	s.add(strong, byCharacters, display.ValidUTF8(string(h.Key)))
	if len(h.Versions) == 0 {
		s.say("This key does not exist.")
		return
	}
	v, lease := h.Versions[0], ""
	if v.Lease != "" {
		lease = fmt.Sprintf(", attached to lease %s", v.Lease)
	}
	s.sayIn(quiet, "%s, version %d, written at revision %d, created at %d%s",
		display.FloatBytes(float64(len(v.Value))), v.Version, v.Revision, v.Created, lease)
	s.gap()
	for text := range strings.Lines(r.render(v.Value)) {
		s.quote(plain, text)
	}
}

// comparable is of how many versions it is known what they changed. The oldest may have to wait for the next page.
func (h *history) comparable() int {
	if h.More != 0 {
		return len(h.Versions) - 1
	}
	return len(h.Versions)
}

// writeChanges tells what each version changed, the newest first, but for the first ones that are skipped.
func (h *history) writeChanges(s *sheet, r renderer, skip int) {
	for i := skip; i < h.comparable(); i++ {
		v := h.Versions[i]
		s.sayIn(strong, "Revision %d, version %d", v.Revision, v.Version)
		switch {
		case i+1 == len(h.Versions):
			for text := range strings.Lines(r.render(v.Value)) {
				s.quote(plain, "  "+text)
			}
		case bytes.Equal(h.Versions[i+1].Value, v.Value):
			s.sayIn(quiet, "The value is the same.")
		default:
			writeDiff(s, r.render(h.Versions[i+1].Value), r.render(v.Value))
		}
		s.gap()
	}
	switch {
	case h.Lost:
		s.sayIn(quiet, "Older versions were compacted.")
	case len(h.Versions) == 0:
		s.say("This key does not exist.")
	case h.More == 0:
		s.sayIn(quiet, "The key was created at revision %d.", h.Versions[0].Created)
	}
}

func writeDiff(s *sheet, before, after string) {
	before, after = strings.TrimSuffix(before, "\n")+"\n", strings.TrimSuffix(after, "\n")+"\n"
	diff, err := udiff.ToUnifiedDiff("", "", before, udiff.Lines(before, after), udiff.DefaultContextLines)
	if err != nil {
		s.sayIn(bad, "The values cannot be compared: %v", err)
		return
	}
	if len(diff.Hunks) == 0 {
		s.sayIn(quiet, "The values differ only in parts that are not shown.")
	}
	for i, hunk := range diff.Hunks {
		if i > 0 {
			s.sayIn(quiet, "…")
		}
		for _, l := range hunk.Lines {
			switch l.Kind {
			case udiff.Delete:
				s.quote(bad, "- "+l.Content)
			case udiff.Insert:
				s.quote(good, "+ "+l.Content)
			default:
				s.quote(plain, "  "+l.Content)
			}
		}
	}
}
