package top

import (
	"context"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/kubeobject"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// keyView shows the value of a key, or its history.
type keyView struct {
	keys *keysView
	history
	loaded, loading bool
	failed          error

	format         format
	secrets        bool // the user has asked for them
	secret         bool // one of the versions is a Secret
	inHistory      bool
	value, changes pager
	told           int // how many versions are in changes
}

func newKeyView(keys *keysView, name string) *keyView {
	return &keyView{keys: keys, format: keys.format, history: history{Key: []byte(name)}}
}

func (v *keyView) load() {
	v.loading = true
	name, revision := v.Key, v.More
	request(v.keys.s, func(ctx context.Context, m *member) (*history, error) {
		return m.history(ctx, name, revision)
	}, func(h *history, err error) {
		if v.loading, v.failed = false, err; err != nil {
			return
		}
		v.loaded = true
		v.secret = v.secret || slices.ContainsFunc(h.Versions, func(one uiapi.KeyVersion) bool { return kubeobject.IsSecret(one.Value) })
		v.Versions, v.More, v.Lost = append(v.Versions, h.Versions...), h.More, h.Lost
	})
}

func (v *keyView) press(k key) {
	switch {
	case k == "h":
		v.inHistory = !v.inHistory
	case k == "r":
		v.keys.key = newKeyView(v.keys, string(v.Key))
		v.keys.key.format, v.keys.key.inHistory, v.keys.key.secrets = v.format, v.inHistory, v.secrets
	case k == "f":
		v.format = (v.format + 1) % format(len(formatNames))
		v.value, v.changes, v.told = pager{}, pager{}, 0
	case k == "s" && v.secret:
		v.secrets = !v.secrets
		v.value, v.changes, v.told = pager{top: v.value.top}, pager{top: v.changes.top}, 0
	case v.inHistory:
		v.changes.press(k)
	default:
		v.value.press(k)
	}
}

func (v *keyView) hints() []string {
	hints := []string{"← back", "h history", "f format: " + formatNames[v.format], "r reload", "↑↓ scroll"}
	if v.inHistory {
		hints[1] = "h value"
	}
	switch {
	case v.secrets:
		return slices.Insert(hints, 1, "s hide secret")
	case v.secret:
		return slices.Insert(hints, 1, "s show secret")
	}
	return hints
}

// draw writes each value once, for it may be large.
func (v *keyView) draw(width, height int) (rows sheet, where string) {
	r, shown := renderer{v.format, v.secrets}, &v.value
	if v.inHistory {
		shown = &v.changes
	}
	if v.failed != nil {
		rows.sayIn(bad, "%s cannot be read: %s", display.ValidUTF8(string(v.Key)), reason(v.failed))
	}
	switch text := shown.sheet; {
	case !v.loaded && v.failed == nil:
		rows.sayIn(quiet, asking)
	case !v.loaded:
	case v.inHistory && (text == nil || v.told < v.comparable()):
		if text == nil {
			text.add(strong, byCharacters, "History of "+display.ValidUTF8(string(v.Key)))
		}
		text.gap()
		v.writeChanges(&text, r, v.told)
		v.told = v.comparable()
		shown.show(text)
	case !v.inHistory && text == nil:
		v.writeValue(&text, r)
		shown.show(text)
	}
	rows = rows.wrapped(width)
	body, where := shown.draw(width, max(1, height-len(rows)))
	older := v.inHistory && v.More != 0
	if !v.loading && v.failed == nil && (!v.loaded || older && shown.nearEnd()) {
		v.load()
	}
	if older && where != "" {
		where += "+"
	}
	return append(rows, body...), where
}
