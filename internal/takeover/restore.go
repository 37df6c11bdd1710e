package takeover

import (
	"cmp"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// Restored describes one member of a cluster whose members are restored separately, as `etcdutl snapshot restore` does it.
type Restored struct {
	// ClusterID, MemberID and Voters follow from the flags, so that all members derive the same ones.
	ClusterID, MemberID uint64
	Voters              []apply.Member
	// SnapshotHash identifies the snapshot. Members that were restored from different ones do not form a cluster.
	SnapshotHash []byte
}

// Restore fills an empty data directory. stage writes a durable state that belongs to no cluster yet. The members agree on a cluster when
// they start, as in a takeover.
func Restore(files env.FS, r Restored, stage func(to env.FS) error) error {
	if err := datadir.WriteMarkers(files); err != nil {
		return err
	}
	if err := env.MakeDir(files, datadir.NewMember); err != nil {
		return err
	}
	work := env.Sub(files, datadir.NewMember)
	if err := stage(work); err != nil {
		return err
	}
	if err := env.WriteFile(work, convertedFile, nil); err != nil {
		return err
	}
	return env.WriteFile(work, offerFile, encode(Offer{
		Format: format, Incarnation: rand.Uint64(), ClusterID: r.ClusterID, MemberID: r.MemberID,
		Voters:      slices.SortedFunc(slices.Values(r.Voters), func(a, b apply.Member) int { return cmp.Compare(a.ID, b.ID) }),
		RestoreHash: hex.EncodeToString(r.SnapshotHash), Staged: true,
	}))
}

// stagedSource is a directory that Restore has filled. It has a state and no log.
type stagedSource struct{ stored Offer }

func (s stagedSource) offer() Offer { return s.stored }
func (s stagedSource) term() uint64 { return 0 }

// has has nothing to add to the comparison of the restore hashes.
func (s stagedSource) has(Position, uint32) bool { return true }

func (s stagedSource) keepsAccessAfter(uint64) bool { return true }

func (s stagedSource) leaseCheckpoints() (map[int64]int64, error) { return nil, nil }

func (s stagedSource) describe() (*etcddir.Content, int64) { return nil, 0 }
func (s stagedSource) checkSpace(int64) error              { return nil }

func (s stagedSource) convert(env.FS) error { return errInterruptedRestore }

var errInterruptedRestore = fmt.Errorf("%w: a snapshot restore into this directory is incomplete. Move the folder member away, and restore again",
	ErrRefused)
