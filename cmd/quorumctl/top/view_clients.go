package top

import (
	"context"
	"errors"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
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
	m, streams := v.s.member, v.s.can.Clients
	v.cancel = v.s.start(func(ctx context.Context, apply func(func())) {
		show := func(c *uiapi.Clients) {
			var text sheet
			writeClients(&text, c, rounded)
			apply(func() { v.show(text) })
		}
		for ctx.Err() == nil {
			err := m.followClients(ctx, streams, show)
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

// followClients asks again and again if the member is of a build whose stream has no clients.
func (m *member) followClients(ctx context.Context, streams bool, show func(*uiapi.Clients)) error {
	if !streams {
		return m.pollClients(ctx, show)
	}
	return m.follow(ctx, true, func(n news) error {
		if n.event == "clients" {
			show(n.clients)
		}
		return nil
	})
}
