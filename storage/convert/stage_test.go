package convert_test

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/check"
	"github.com/quorumkv/quorumkv/storage/convert"
)

func oneKey(lease int64) fakesnapshot.Content {
	return fakesnapshot.New(&mvccpb.Event{Kv: &mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: lease}})
}

var exact = convert.Revisions{Exact: true}

func TestClaimCanBeRepeated(t *testing.T) {
	to := memfs.New(1, t.TempDir())
	f, err := open(t, oneKey(0)).Stage(to, convert.Options{Backend: small, Revisions: exact})
	if err != nil || f.Revision != 2 || f.Keys != 1 {
		t.Fatalf("Stage: %+v, %v", f, err)
	}
	if _, err := convert.Claim(to, alone(1), small); err != nil {
		t.Fatal(err)
	}
	cluster := alone(2)
	base, err := convert.Claim(to, cluster, small)
	if err != nil || base.Index < 2 {
		t.Fatalf("Claim: %+v, %v", base, err)
	}
	if err := cluster.Complete(to, cluster.Members[0].ID, base, 0, rand.New(rand.NewPCG(1, 1))); err != nil {
		t.Fatal(err)
	}
	if report, err := check.Run(to, check.Options{Dir: "DIR"}); err != nil || report.Damaged() {
		t.Fatalf("the new directory: %v, %+v", err, report.Findings)
	}
}

// requests is a convert.Log whose entries begin at index 1.
type requests []*pb.InternalRaftRequest

func (l requests) Last() (index, term uint64) { return uint64(len(l)), 1 }

func (l requests) Each(visit func(uint64, *pb.InternalRaftRequest) error) error {
	for i, r := range l {
		if err := visit(uint64(i+1), r); err != nil {
			return err
		}
	}
	return nil
}

func TestClaimRefusesUnfinishedStage(t *testing.T) {
	// The put fills a batch, so the state is flushed before the second request fails.
	log := requests{{Put: &pb.PutRequest{Key: []byte("b"), Value: make([]byte, 16<<20)}}, {}}
	to := memfs.New(1, t.TempDir())
	o := convert.Options{Backend: small, Revisions: exact, Log: log}
	o.Backend.MapBytes = 64 << 20
	if _, err := open(t, oneKey(0)).Stage(to, o); !errors.As(err, new(*convert.ReplayError)) {
		t.Fatalf("Stage: %v", err)
	}
	if _, err := convert.Claim(to, alone(1), o.Backend); err == nil {
		t.Fatal("Claim accepted half a replay")
	}
}

func TestReplayRefusesLostLease(t *testing.T) {
	log := requests{{Put: &pb.PutRequest{Key: []byte("b"), Lease: 7}}}
	_, err := open(t, oneKey(7)).Stage(memfs.New(1, t.TempDir()), convert.Options{Backend: small, Revisions: exact, Log: log})
	if !errors.Is(err, convert.ErrLostLease) {
		t.Fatalf("Stage: %v", err)
	}
}

func TestRestoreHashCoversBump(t *testing.T) {
	hash := func(c fakesnapshot.Content, bump int64) []byte {
		sum, err := open(t, c).RestoreHash(bump)
		if err != nil {
			t.Fatal(err)
		}
		return sum
	}
	bumped := oneKey(0)
	bumped["key"][fakesnapshot.RevisionKey(102, 0)] = nil
	if !bytes.Equal(hash(oneKey(0), 100), hash(bumped, 0)) {
		t.Error("the hash with a bump differs from the hash of the file that etcd restores with that bump")
	}
	if bytes.Equal(hash(oneKey(0), 100), hash(oneKey(0), 101)) || bytes.Equal(hash(oneKey(0), 0), hash(oneKey(7), 0)) {
		t.Error("different restores have the same hash")
	}
}
