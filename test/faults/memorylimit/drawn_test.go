package memorylimit

import (
	"errors"
	"flag"
	"fmt"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/e2e/skewed"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var seedList = flag.String("seeds", "2,21", "seeds of the drawn cases")

// maxGrowth is how many bytes a compaction may add to the state file, unless it adds more to etcd's.
const maxGrowth = 32 << 20

// drawnCases returns a case for each seed. One burst of its history moves more data than fits into a member's memory.
func drawnCases(t *testing.T) (drawn []testCase) {
	seeds, err := testkit.ParseSeeds(*seedList)
	testkit.Must(t, err)
	for _, seed := range seeds {
		limit := 256 << 20
		if seed%4 == 0 {
			limit = 512 << 20
		}
		scale := skewed.Scale{Requests: 16_000, Bytes: 2 * limit, Resident: limit / 8}
		drawn = append(drawn, testCase{
			name: fmt.Sprint("drawn-", seed), data: emptyOf3, limit: int64(limit), load: playAndCompact(seed, scale), catchUp: true,
		})
	}
	return drawn
}

func playAndCompact(seed uint64, scale skewed.Scale) func(*session) {
	return func(s *session) {
		history := skewed.Draw(seed, scale)
		s.t.Logf("to repeat: make suite NAME=memory-limit CASE=drawn SEEDS=%d\n%v", seed, history)
		growth := s.compactionGrowth(history)
		if growth <= maxGrowth {
			return
		}
		if theirs := growthOnEtcd(s.t, history); growth > theirs {
			s.t.Errorf("the compaction grew the state file by %d MiB, and etcd's by %d MiB", growth>>20, theirs>>20)
		}
	}
}

func growthOnEtcd(t *testing.T, history skewed.History) int64 {
	t.Log("the same history on etcd, without a memory limit:")
	c := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.Etcd(t)})
	c.StartAll()
	defer c.KillAll()
	return newSession(t, c, &outcomes{}).compactionGrowth(history.ForEtcd())
}

// compactionGrowth plays a history, and returns how many bytes its compaction adds to the state file.
func (s *session) compactionGrowth(history skewed.History) int64 {
	client, err := cluster.NewClient(s.address)
	s.must(err)
	defer client.Close()
	result, err := history.Play(s.ctx, client)
	s.t.Logf("%+v", result)
	s.must(err)
	// This removes nothing, but commits the history, which must not count as growth.
	if _, err := s.Compact(s.ctx, &pb.CompactionRequest{Revision: 1, Physical: true}); !isServerTimeout(err) {
		s.must(err)
	}
	before := s.fileSize()
	_, err = s.Compact(s.ctx, &pb.CompactionRequest{Revision: result.Newest, Physical: true})
	if isServerTimeout(err) { // the burst has left a backlog, so wait for it, and check that the compaction was applied
		s.revision()
		_, tooOld := s.Range(s.ctx, &pb.RangeRequest{Key: []byte("any"), Revision: result.Newest - 1})
		if errors.Is(tooOld, rpctypes.ErrGRPCCompacted) {
			err = nil
		}
	}
	s.outcome.record(err)
	after := s.fileSize()
	s.t.Logf("state file: %d MiB before the compaction, %d MiB after it", before>>20, after>>20)
	return after - before
}

func (s *session) fileSize() int64 {
	status, err := s.Status(s.ctx, &pb.StatusRequest{})
	s.must(err)
	return status.DbSize
}
