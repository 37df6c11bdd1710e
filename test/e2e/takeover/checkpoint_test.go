package takeover

import (
	"context"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"testing"

	"go.etcd.io/bbolt"
)

// etcd stores a checkpoint only every five minutes, so the test writes one into each stopped member's database.
func TestLeaseCheckpointIsKept(t *testing.T) {
	t.Parallel()
	const ttl, checkpoint = 3600, 1800
	for _, nodes := range []int{1, 3} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			t.Parallel()
			ctx, cancel := context.WithTimeout(t.Context(), 3*timeout)
			defer cancel()
			s := startEtcd(t, shape{nodes: nodes})
			lease, err := s.Client(0).Grant(ctx, ttl)
			must(t, err)
			for i := range s.Nodes {
				s.put(i, "after the grant")
			}
			for _, n := range s.Nodes {
				n.Stop()
				db, err := bbolt.Open(filepath.Join(n.Dir, "member/snap/db"), 0o600, nil)
				must(t, err)
				must(t, db.Update(func(tx *bbolt.Tx) error {
					leases, key := tx.Bucket([]byte("lease")), binary.BigEndian.AppendUint64(nil, uint64(lease.ID))
					return leases.Put(key, binary.AppendUvarint(append(slices.Clone(leases.Get(key)), 3<<3), checkpoint))
				}))
				must(t, db.Close())
			}
			expect := func(when string, most int64) {
				t.Helper()
				left, err := s.Client(0).TimeToLive(ctx, lease.ID)
				must(t, err)
				if left.TTL > most || left.TTL < most-600 || left.GrantedTTL != ttl {
					t.Errorf("%s, the lease has %d of %d s left, want about %d", when, left.TTL, left.GrantedTTL, most)
				}
			}
			s.takeOver()
			expect("after the takeover", checkpoint)
			must(t, errOf(s.Client(0).KeepAliveOnce(ctx, lease.ID)))
			s.KillAll()
			s.StartAll()
			expect("after a renewal and a restart", ttl)
		})
	}
}
