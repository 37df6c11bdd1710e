package availability

import (
	"context"
	"errors"
	"io"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func startSlowList(c *client) {
	u := c.newGatewayUser()
	request := map[string]any{"key": []byte(bulkPrefix), "range_end": []byte(clientv3.GetPrefixRangeEnd(bulkPrefix))}
	c.readSlowly(20<<10, func(ctx context.Context) (io.ReadCloser, error) { return u.post(ctx, "kv/range", request) })
}

func startSlowSnapshot(c *client) { c.readSlowly(4<<10, c.dial(c.victim.ClientURL()).Snapshot) }

// readSlowly reads one response steadily until the event is over, and the rest at full speed. The client has recovered when it has
// completed that response or a later one.
func (c *client) readSlowly(bytesPerSecond int64, open func(context.Context) (io.ReadCloser, error)) {
	const readsPerSecond = 10
	c.run("download", func(a *activity) {
		download := func(ctx context.Context) error {
			ctx, cancel := context.WithCancel(ctx)
			defer cancel()
			defer context.AfterFunc(c.running, cancel)()
			body, err := open(ctx)
			if err != nil {
				return err
			}
			for err == nil && !c.isHealed() {
				if _, err = io.CopyN(io.Discard, body, bytesPerSecond/readsPerSecond); err == nil && !c.isHealed() {
					a.succeed()
					c.pause(time.Second / readsPerSecond)
				}
			}
			if err != nil && !errors.Is(err, io.EOF) {
				return errors.Join(err, body.Close())
			}
			return discard(body, nil)
		}
		if a.request(2*testkit.Timeout, download) && c.isHealed() {
			return
		}
		for c.awaitHealed(); c.pause(reopenDelay) && !a.request(recoveryLimit, download); {
		}
	})
}
