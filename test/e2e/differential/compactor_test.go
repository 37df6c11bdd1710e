package differential

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/etcdserver/api/v3compactor"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/compactor"
)

var errNotNow = errors.New("not now")

// compactable is a store as a compactor sees it. Both sides have one, with the same revisions.
type compactable struct {
	start time.Time

	mu        sync.Mutex // guards what follows
	revision  int64
	compacted int64
	leads     bool
	failing   bool
	log       []string // each attempt
}

func (h *compactable) newest() int64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.revision
}

func (h *compactable) compact(revision int64) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	err := errNotNow
	switch {
	case h.failing:
	case revision <= h.compacted:
		err = mvcc.ErrCompacted
	default:
		h.compacted, err = revision, nil
	}
	h.log = append(h.log, fmt.Sprintf("%v: at %d: %v", time.Since(h.start), revision, err))
	return err
}

// theirs is the interface that etcd's compactor wants.
type theirs struct{ *compactable }

func (h theirs) Rev() int64 { return h.newest() }

func (h theirs) Compact(_ context.Context, r *pb.CompactionRequest) (*pb.CompactionResponse, error) {
	return &pb.CompactionResponse{}, h.compact(r.Revision)
}

// ours is the interface that QuorumKV's compactor wants.
type ours struct{ *compactable }

func (h ours) Revision() int64 { return h.newest() }

func (h ours) Leads() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.leads
}

func (h ours) Compact(_ context.Context, revision int64) error {
	if err := h.compact(revision); !errors.Is(err, mvcc.ErrCompacted) {
		return err
	}
	return nil
}

// TestAutoCompaction runs etcd's own compactor and QuorumKV's on the same random days: writes, other clients that compact, leaders
// that come and go, and compactions that fail. Both have to try the same compactions at the same times, so that the same history
// is left over. No time passes: the clock is the test's.
func TestAutoCompaction(t *testing.T) {
	seed := testkit.Seed(t)
	rng := rand.New(rand.NewPCG(seed, 0))
	attempts := 0
	for _, c := range []struct {
		mode, retention string
		etcd            time.Duration // what etcd makes of the text
		step            time.Duration // between two events, at the most
	}{
		{"periodic", "1s", time.Second, 100 * time.Millisecond},
		{"periodic", "5s", 5 * time.Second, time.Second},
		{"periodic", "30m", 30 * time.Minute, 5 * time.Minute},
		{"periodic", "1", time.Hour, 20 * time.Minute},
		{"periodic", "2h30m", 150 * time.Minute, time.Hour},
		{"periodic", "24", 24 * time.Hour, 2 * time.Hour},
		{"revision", "1", 1, time.Minute},
		{"revision", "1000", 1000, 3 * time.Minute},
	} {
		keep, err := compactor.ParseRetention(c.mode, c.retention)
		if err != nil {
			t.Fatal(err)
		}
		for range 20 {
			synctest.Test(t, func(t *testing.T) {
				var sides [2]*compactable
				for i := range sides {
					sides[i] = &compactable{start: time.Now(), revision: 1, leads: true}
				}
				etcd, err := v3compactor.New(zap.NewNop(), c.mode, c.etcd, theirs{sides[0]}, theirs{sides[0]})
				if err != nil {
					t.Fatal(err)
				}
				etcd.Run()
				ctx, cancel := context.WithCancel(t.Context())
				go compactor.New(ours{sides[1]}, keep, hclog.NewNullLogger()).Run(ctx)
				synctest.Wait()
				for range 600 {
					time.Sleep(1 + time.Duration(rng.Int64N(int64(c.step))))
					synctest.Wait()
					change(rng, sides)
					if sides[0].leads {
						etcd.Resume()
					} else {
						etcd.Pause()
					}
				}
				cancel()
				etcd.Stop()
				if !slices.Equal(sides[0].log, sides[1].log) || sides[0].compacted != sides[1].compacted {
					t.Fatalf("%s %s\netcd     %q\nquorumkv %q", c.mode, c.retention, sides[0].log, sides[1].log)
				}
				attempts += len(sides[0].log)
			})
		}
	}
	if attempts < 1000 {
		t.Errorf("only %d compactions were compared", attempts)
	}
}

// change does the same to both sides.
func change(rng *rand.Rand, sides [2]*compactable) {
	writes, what := rng.Int64N(300), rng.IntN(20)
	for _, s := range sides {
		s.mu.Lock()
		switch what {
		case 0, 1:
			s.leads = !s.leads
		case 2:
			s.failing = !s.failing
		case 3: // as Kubernetes does
			s.compacted = max(s.compacted, s.revision)
		case 4, 5, 6, 7: // nobody writes
		default:
			s.revision += writes
		}
		s.mu.Unlock()
	}
}
