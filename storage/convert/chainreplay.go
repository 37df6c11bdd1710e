package convert

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// chainReplay applies the records of a chain, and decides which leases exist. A watch reports neither grants nor revocations, so a lease
// is removed only if it has no keys and its latest record says that it has ended.
type chainReplay struct {
	m *apply.Machine
	// grants includes ended leases, because chains of 0.3.1 and earlier record a lease only before its first key.
	grants map[int64]grant
}

type grant struct {
	ttl     int64
	guessed bool
	ended   bool // according to the latest record
}

func newChainReplay(m *apply.Machine) *chainReplay {
	c := &chainReplay{m: m, grants: map[int64]grant{}}
	for _, l := range m.Leases() {
		c.grants[l.ID] = grant{ttl: l.TTL}
	}
	return c
}

// lease applies a lease record. Only a lease without keys can have ended, or have been granted again with another TTL.
func (c *chainReplay) lease(r chain.Record) error {
	l, err := recordedLease(r)
	if err != nil {
		return err
	}
	isAlive := !r.GuessedTTL
	isAbsent := c.m.RepeatRevoke(l.ID)
	earlier, isKnown := c.grants[l.ID]
	switch {
	case isAbsent && isAlive:
		c.grants[l.ID] = grant{ttl: l.TTL}
		return c.m.RepeatGrant(l)
	case !isKnown:
		c.grants[l.ID] = grant{ttl: l.TTL, guessed: true, ended: true}
	default:
		earlier.ended = !isAlive
		c.grants[l.ID] = earlier
	}
	return nil
}

func (c *chainReplay) revision(events []*mvccpb.Event) error {
	for _, e := range events {
		id := e.GetKv().GetLease()
		if g, ok := c.grants[id]; ok {
			if err := c.m.RepeatGrant(lease.Lease{ID: id, TTL: g.ttl}); err != nil {
				return err
			}
		}
	}
	var replaced []int64
	if err := c.m.RepeatRevision(events, func(id int64) { replaced = append(replaced, id) }); err != nil {
		return err
	}
	for _, id := range replaced {
		if c.grants[id].ended {
			c.m.RepeatRevoke(id)
		}
	}
	return nil
}

// guessedLeases counts the leases whose TTL is a guess.
func (c *chainReplay) guessedLeases() (count int) {
	for _, l := range c.m.Leases() {
		if c.grants[l.ID].guessed {
			count++
		}
	}
	return count
}

func recordedLease(r chain.Record) (lease.Lease, error) {
	l := lease.Lease{ID: r.Lease.GetID(), TTL: r.Lease.GetTTL()}
	if !l.Valid() {
		return l, fmt.Errorf("lease %x has an invalid ID or TTL (%d s)", l.ID, l.TTL)
	}
	return l, nil
}
