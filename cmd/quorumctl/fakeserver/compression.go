package fakeserver

import (
	"context"
	"sync/atomic"
)

// compression is the service behind `quorumctl compression`.
type compression struct{ enabled atomic.Bool }

func (c *compression) Status(context.Context) (bool, error) { return c.enabled.Load(), nil }

func (c *compression) Enable(context.Context) error {
	c.enabled.Store(true)
	return nil
}
