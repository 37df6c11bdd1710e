package fulldisk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

// shape describes the keys that fill a volume. The length of each key and value is drawn between half of the limit and the limit.
type shape struct {
	keyBytes, valueBytes int
	// prefixes are written in turn, so that deleting one of them leaves keys in every page.
	prefixes []string
	// shuffled writes the keys in another order than their names, so that deleting a range of them leaves keys in every page.
	shuffled bool
	// lease says how the lease of the first prefix ends: "expires" or "revoked". Without it there is no lease.
	lease string
}

func between(rng *rand.Rand, least, most int) int { return least + rng.IntN(most-least+1) }

func drawShape(name string, rng *rand.Rand) shape {
	s := shape{keyBytes: between(rng, 200, 4000), valueBytes: between(rng, 0, 30), prefixes: []string{"a/", "b/"}[:between(rng, 1, 2)]}
	switch name {
	case "small-keys":
		s.keyBytes = between(rng, 40, 100)
	case "shuffled-keys":
		s.keyBytes, s.prefixes, s.shuffled = between(rng, 200, 600), s.prefixes[:1], true
	case "large-values":
		s.keyBytes, s.valueBytes = 20, between(rng, 100_000, 1_400_000)
	case "lease-expires", "lease-revoked":
		s.lease = strings.TrimPrefix(name, "lease-")
	}
	return s
}

// If a member's data has filled the disk, the manual leads back to accepted writes without more space, whatever the keys look like.
func TestManualEndsAFullDisk(t *testing.T) {
	for _, kind := range []string{"ext4", "xfs"} {
		for _, name := range []string{"small-keys", "long-keys", "shuffled-keys", "largest-deletes", "large-values", "lease-expires", "lease-revoked"} {
			t.Run(kind+"/"+name, func(t *testing.T) {
				t.Parallel()
				m, rng := newMember(t), testkit.Rand(t)
				s, bytes := drawShape(name, rng), int64(between(rng, 300, 400))*mib
				o := &operator{member: m, greedy: rng.IntN(2) == 0 || name == "largest-deletes"}
				t.Logf("%d MiB, %+v, deletes are as large as possible: %t", bytes/mib, s, o.greedy)
				mountKind(t, kind, m.Dir, bytes)
				t.Cleanup(m.End)
				m.Unset("--disk-ballast-bytes")
				m.Restart()
				o.keys = m.fill(s, rng)
				o.followManual(s.prefixes)
				o.expectKeysIn(cluster.QuorumKV(t), previousRelease(t))
			})
		}
	}
}

// On btrfs, the manual's steps are certain to work only if the deleted keys were written next to each other.
func TestManualEndsAFullDiskWithCopyOnWrite(t *testing.T) {
	for _, name := range []string{"long-keys", "large-values"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m, rng := newMember(t), testkit.Rand(t)
			s := drawShape(name, rng)
			s.prefixes = s.prefixes[:1]
			mountKind(t, "btrfs", m.Dir, int64(between(rng, 300, 400))*mib)
			t.Cleanup(m.End)
			m.Unset("--disk-ballast-bytes")
			m.Restart()
			o := &operator{member: m, keys: m.fill(s, rng)}
			o.followManual(s.prefixes)
			o.expectKeysIn(cluster.QuorumKV(t))
		})
	}
}

// Only the member that receives a delete checks its space, so the manual sends deletes to the member with the least.
func TestManualEndsFullDisksOfACluster(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	c, rng := cluster.New(t, cluster.Config{}), testkit.Rand(t)
	for _, n := range c.Nodes {
		mountKind(t, "ext4", n.Dir, int64(between(rng, 200, 220))*mib)
		t.Cleanup(n.End)
		n.Unset("--disk-ballast-bytes")
	}
	c.StartAll()
	s, o := drawShape("long-keys", rng), &operator{member: &member{t: t, cluster: c}}
	o.keys = o.fill(s, rng)
	c.AwaitEqual()
	slices.SortFunc(c.Nodes, func(a, b *cluster.Node) int { return cmp.Compare(freeBytes(t, a.Dir), freeBytes(t, b.Dir)) })
	o.Node = c.Nodes[0]
	o.followManual(s.prefixes)
	c.AwaitEqual()
	o.expectKeysIn(cluster.QuorumKV(t))
}

// The WAL has a delete of all keys that the member has no space to commit. Releases up to 0.4.0 accepted such a delete. This build accepts
// it only while the volume has more space.
func TestManualEndsADeleteThatDoesNotFit(t *testing.T) {
	m := newMember(t)
	volume := hosts.MountExt4(t, m.Dir, 1024*mib)
	t.Cleanup(m.End)
	volume.Fill(310 * mib)
	m.Set(fmt.Sprint("--disk-ballast-bytes=", 20*mib))
	m.Restart()
	o := &operator{member: m}
	o.keys = m.fill(shape{keyBytes: 400, valueBytes: 20, prefixes: []string{"a/"}}, testkit.Rand(t))
	free := freeBytes(t, m.Dir)
	volume.Reset()
	m.keepInWALOnly(func() { testkit.Must(t, o.delete("a/", "a0")) })
	volume.Fill(free)
	m.Restart()
	m.await("the state file will be committed when space is available")
	m.quorumctl("--endpoints", m.ClientURL(), "compaction", fmt.Sprint(m.cluster.Revision(0))) // with --physical, it would time out
	o.followManual(nil)
	o.expectKeysIn(cluster.QuorumKV(t))
}

func freeBytes(t *testing.T, dir string) int64 {
	var st syscall.Statfs_t
	testkit.Must(t, syscall.Statfs(dir, &st))
	return int64(st.Bavail) * int64(st.Bsize)
}

// fill writes as fast as it can until the member rejects puts, and then ends the lease if it is to expire. It returns the number of keys.
func (m *member) fill(s shape, rng *rand.Rand) (keys int64) {
	const writers, ttl, mostOps, mostBytes = 4, 10, 128, 500_000
	client := m.cluster.Client(0)
	ctx, cancel := context.WithTimeout(m.t.Context(), 10*timeout)
	defer cancel()
	if s.lease != "" {
		lease, err := client.Grant(ctx, map[string]int64{"expires": ttl, "revoked": 3600}[s.lease])
		testkit.Must(m.t, err)
		m.lease = lease.ID
		renewals, err := client.KeepAlive(ctx, lease.ID)
		testkit.Must(m.t, err)
		go func() {
			for range renewals {
			}
		}()
	}
	var next, written, leased atomic.Int64
	var group errgroup.Group
	for range writers {
		random := rand.NewChaCha8([32]byte{byte(rng.Uint32()), byte(rng.Uint32())})
		rng := rand.New(random)
		group.Go(func() error {
			for {
				var ops []clientv3.Op
				var attached int64
				for bytes := 0; len(ops) < mostOps && (len(ops) == 0 || bytes+s.keyBytes+s.valueBytes <= mostBytes); {
					n := next.Add(1)
					prefix, lease := s.prefixes[n%int64(len(s.prefixes))], clientv3.NoLease
					if prefix == s.prefixes[0] && s.lease != "" {
						lease, attached = m.lease, attached+1
					}
					if s.shuffled {
						n = n * 61_803_399 % 100_000_000 // a permutation, because the factor is coprime to the modulus
					}
					key := fmt.Sprintf("%s%-*s", prefix, between(rng, s.keyBytes/2, s.keyBytes), fmt.Sprintf("%08d", n))
					value := make([]byte, between(rng, s.valueBytes/2, s.valueBytes))
					_, _ = random.Read(value)
					ops, bytes = append(ops, clientv3.OpPut(key, string(value), clientv3.WithLease(lease))), bytes+len(key)+len(value)
				}
				if _, err := client.Txn(ctx).Then(ops...).Commit(); errors.Is(err, rpctypes.ErrNoSpace) {
					return nil
				} else if err != nil {
					return err
				}
				written.Add(int64(len(ops)))
				leased.Add(attached)
			}
		})
	}
	testkit.Must(m.t, group.Wait())
	m.t.Logf("%d keys have filled the volume", written.Load())
	if cancel(); s.lease != "expires" {
		return written.Load()
	}
	keys, m.lease = written.Load()-leased.Load(), clientv3.NoLease
	for deadline := time.Now().Add(timeout); m.count("", "\x00") != keys; time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			m.t.Fatal("the lease does not expire")
		}
	}
	return keys
}
