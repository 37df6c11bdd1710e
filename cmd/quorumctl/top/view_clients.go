package top

import (
	"context"
	"errors"
	"time"
)

// clientsView follows the clients only while it is shown, as that is work for the member.
type clientsView struct {
	pager
	s      *screen
	cancel context.CancelFunc // nil: it does not follow them
}

func (v *clientsView) draw(width, height int) (sheet, string) {
	if v.cancel == nil {
		v.follow()
	}
	return v.pager.draw(width, height)
}

func (v *clientsView) hints() []string { return []string{"↑↓←→ scroll"} }

func (v *clientsView) follow() {
	if v.sheet == nil {
		v.sheet.sayIn(quiet, asking)
	}
	m := v.s.member
	v.cancel = v.s.start(func(ctx context.Context, apply func(func())) {
		show := func(n news) error {
			if n.event == "clients" {
				var text sheet
				writeClients(&text, n.clients, rounded)
				apply(func() { v.show(text) })
			}
			return nil
		}
		for ctx.Err() == nil {
			err := m.follow(ctx, true, show)
			if _, refused := errors.AsType[*refusedError](err); !refused { // else the next request logs in again
				var text sheet
				text.sayIn(bad, "Cannot get client information from %s: %s", m.endpoint, reason(err))
				apply(func() { v.show(text) })
			}
			select {
			case <-time.After(retryAfter):
			case <-ctx.Done():
			}
		}
	})
}

func (v *clientsView) stop() {
	if v.cancel != nil {
		v.cancel()
		v.cancel = nil
	}
}
