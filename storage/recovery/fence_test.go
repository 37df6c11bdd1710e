package recovery_test

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/internal/sim/sample"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/check"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/recovery"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// recoverFrom returns the new directory.
func recoverFrom(t *testing.T, from *memfs.FS, o recovery.Options) *memfs.FS {
	t.Helper()
	s, to := open(t, from), memfs.New(2, t.TempDir())
	id, err := wal.LoadIdentity(from)
	o.Backend, o.Rand = backend.Options{MapBytes: 1 << 20, NoSync: true}, rand.New(rand.NewPCG(id.ClusterID, 1))
	if _, runErr := s.Run(to, s.Plan().Token, o); err != nil || runErr != nil {
		t.Fatal(errors.Join(err, runErr))
	}
	return to
}

func fenceOf(t *testing.T, files env.FS) fencefile.Fence {
	t.Helper()
	id, err := wal.LoadIdentity(files)
	if err != nil {
		t.Fatal(err)
	}
	fence, err := fencefile.Load(files, id.ClusterID)
	if err != nil {
		t.Fatal(err)
	}
	return fence
}

func TestFence(t *testing.T) {
	const earlier = 7
	fenced := func(f *memfs.FS) error {
		return fencefile.Write(f, sample.ClusterID, fencefile.Fence{Clusters: []uint64{earlier}})
	}
	for name, tc := range map[string]struct {
		members  int
		prepare  func(*memfs.FS) error
		surveyed bool
		want     []uint64
	}{
		"offline":                {members: 3, want: []uint64{sample.ClusterID}},
		"after a survey":         {members: 3, surveyed: true, want: []uint64{sample.ClusterID}},
		"second recovery":        {members: 3, prepare: fenced, want: []uint64{earlier, sample.ClusterID}},
		"single member":          {members: 1},
		"single, recovered once": {members: 1, prepare: fenced, want: []uint64{earlier}},
		"corrupt file": {members: 3, want: []uint64{sample.ClusterID}, prepare: func(f *memfs.FS) error {
			return env.WriteFile(f, datadir.Supersedes, []byte("7"))
		}},
		"removed": {members: 3, prepare: func(f *memfs.FS) error {
			return errors.Join(fenced(f), sample.ChangeMembers(f, true, &apply.Change{Kind: apply.RemoveMember, Member: sample.MemberID}))
		}},
		"refused": {members: 3, prepare: func(f *memfs.FS) error { return errors.Join(fenced(f), refusedfile.Record(f, "wiped")) }},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := three
			cfg.Members = tc.members
			from := makeSample(t, cfg)
			if tc.prepare != nil {
				if err := tc.prepare(from); err != nil {
					t.Fatal(err)
				}
			}
			dropped := tc.prepare != nil && !slices.Contains(tc.want, earlier)
			if reason := open(t, from).Plan().LostFence; (reason != "") != dropped {
				t.Errorf("the earlier fence is dropped: %t, but the plan says %q", dropped, reason)
			}
			got := fenceOf(t, recoverFrom(t, from, recovery.Options{Surveyed: tc.surveyed}))
			if !slices.Equal(got.Clusters, tc.want) || (got.Pending != nil) != (len(tc.want) > 0 && !tc.surveyed) {
				t.Fatalf("got %+v, want the clusters %v", got, tc.want)
			}
			if p := got.Pending; p != nil && (p.Self.ID != sample.MemberID || p.LastIndex != 61 || len(p.Peers) != tc.members-1) {
				t.Errorf("the former cluster is %+v", p)
			}
		})
	}
}

// The survey of the first cluster is still due if the member is recovered again, or forced, before its first start.
func TestRecoveryKeepsAPendingFence(t *testing.T) {
	first := recoverFrom(t, makeSample(t, three), recovery.Options{})
	want := fenceOf(t, first)
	if got := fenceOf(t, recoverFrom(t, first, recovery.Options{Surveyed: true})); !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v", got, want)
	}
}

func TestRaisedRevision(t *testing.T) {
	const raised = 5_000_000_000_000
	to := recoverFrom(t, makeSample(t, three), recovery.Options{Revision: raised})
	report, err := check.Run(to, check.Options{Dir: "DIR"})
	if err != nil || report.Damaged() || report.State.Revision != raised || report.State.CompactRevision != raised {
		t.Fatalf("the new directory: %v, %+v, state %+v", err, report.Findings, report.State)
	}
	id, err := wal.LoadIdentity(to)
	if err != nil {
		t.Fatal(err)
	}
	readBack(t, to, id, 62)
}
