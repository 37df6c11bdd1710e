package raftnode

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/admission"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

const (
	walDir   = datadir.WAL
	creating = datadir.Creating

	// A new cluster starts as if an entry of this index and term had set its membership, the same on every node.
	initialIndex, initialTerm = 1, 1
)

// ErrForeignData says that the data directory belongs to another cluster or member.
var ErrForeignData = errors.New("data directory belongs to another member")

// ErrEtcdData says that the data directory is etcd's.
var ErrEtcdData = errors.New("data directory contains etcd data")

// ErrIdentityMissing says that the directory holds a node's files but not who it was.
var ErrIdentityMissing = errors.New("identity file is missing")

// IdentityAdvice is the remedy for a lost identity file, without which it is unknown whether the member has peers.
const IdentityAdvice = admission.NotThisMember + ". If it was the only member, put back the file identity from a copy of this directory, " +
	"or restore the cluster from a backup"

// loadOrCreate returns the identity that the data directory has, making a new node's files first if it is empty.
func loadOrCreate(e env.Env, cfg Config) (wal.Identity, error) {
	id, err := wal.LoadIdentity(e.FS)
	switch {
	case err == nil:
		return id, errors.Join(checkIdentity(id, cfg), endCreation(e.FS))
	case errors.Is(err, wal.ErrIdentityLost):
		return id, fmt.Errorf("%w; %s", err, IdentityAdvice)
	case !errors.Is(err, fs.ErrNotExist):
		return id, err
	}
	if err := clearForCreation(e.FS, cfg.Dir); err != nil {
		return id, err
	}
	if len(cfg.Members) == 0 {
		return id, fmt.Errorf("there is no data to start from, and no members to bootstrap a new cluster with")
	}
	id = wal.Identity{
		ClusterID: cfg.ClusterID,
		MemberID:  cfg.MemberID,
		Bootstrap: apply.EncodeMembers(cfg.Members),
	}
	binary.BigEndian.PutUint64(id.Incarnation[:8], e.Rand.Uint64())
	binary.BigEndian.PutUint64(id.Incarnation[8:], e.Rand.Uint64())
	return id, create(e.FS, cfg, id)
}

func checkIdentity(id wal.Identity, cfg Config) error {
	if id.ClusterID != cfg.ClusterID || id.MemberID != cfg.MemberID {
		return fmt.Errorf("%w: it holds member %x of cluster %x, but the flags describe member %x of cluster %x: check --data-dir; "+
			"this directory was not modified", ErrForeignData, id.MemberID, id.ClusterID, cfg.MemberID, cfg.ClusterID)
	}
	return nil
}

// create makes a new node's files. The identity comes last: from then on the node exists.
func create(f env.FS, cfg Config, id wal.Identity) error {
	base := wal.Snapshot{Index: initialIndex, Term: initialTerm, ConfState: initialConf(cfg.Members)}
	if cfg.Joining {
		base = wal.Snapshot{} // the log begins with the state, which comes from the others
	}
	hs, err := wal.CreateHardState(f, wal.HardState{Term: initialTerm})
	if err != nil {
		return fmt.Errorf("create hard state: %w", err)
	}
	if err := hs.Close(); err != nil {
		return fmt.Errorf("create hard state: %w", err)
	}
	if err := wal.Create(f, walDir, walConfig(cfg, id), base); err != nil {
		return fmt.Errorf("create write-ahead log: %w", err)
	}
	if !cfg.Joining {
		db, err := backend.Create(f, stateDir, cfg.Backend, apply.InitialBatch(cfg.ClusterID, cfg.Members))
		if err == nil {
			err = db.Close()
		}
		if err != nil {
			return fmt.Errorf("create state: %w", err)
		}
	}
	if err := wal.CreateIdentity(f, id); err != nil {
		return fmt.Errorf("create identity: %w", err)
	}
	return endCreation(f)
}

// endCreation removes the marker. A start that finds an identity does it too, in case a crash came in between: a marker
// that stays would let a node that loses its identity later be taken for one that never was. And what an earlier start has
// created, and did not live to sync the name of, would be gone after a power cut, with all that was written to it since.
func endCreation(f env.FS) error {
	if err := f.Remove(creating); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("finish creating the data directory: %w", err)
	}
	if err := f.SyncDir(""); err != nil {
		return fmt.Errorf("sync the data directory: %w", err)
	}
	return nil
}

// Vacant says why no member can be made in a data directory, nil if one can. dir is what the directory is called outside.
func Vacant(f env.FS, dir string) error {
	_, err := interrupted(f, dir)
	return err
}

// interrupted makes sure that nothing is there but the remains of an interrupted creation, and tells whether there are any.
func interrupted(f env.FS, dir string) (marked bool, err error) {
	names, err := f.List("")
	if err != nil {
		return false, fmt.Errorf("list data directory: %w", err)
	}
	// Who starts a member here expects to find the keys: an empty store in their place would look like their loss.
	if slices.Contains(names, datadir.Etcd) && !isFile(f, datadir.Etcd) {
		return false, fmt.Errorf("%w: found %s, where etcd keeps its files. QuorumKV does not read them, and nothing was modified. "+
			"To migrate the data, start etcd on this directory again, then run: etcdctl snapshot save FILE; "+
			"quorumctl snapshot restore FILE --data-dir NEW; and start with the new directory. If `etcdutl snapshot restore` has just "+
			"created this directory, etcd is not needed: restore the same snapshot file with `quorumctl snapshot restore` instead",
			ErrEtcdData, path.Join(dir, datadir.Etcd))
	}
	if slices.Contains(names, datadir.Restoring) {
		return false, fmt.Errorf("%w: a `quorumctl snapshot restore` into %s was interrupted, or is still running. Once it has exited, "+
			"empty the directory and restore again", ErrIdentityMissing, dir)
	}
	var found string
	for _, name := range names {
		switch name {
		case creating:
			marked = true
		case datadir.HardState, datadir.Peers, snapDir:
			found = name
		case walDir, stateDir: // the operator may have prepared a link or a mount point
			if entries, err := datadir.Entries(f, name); err != nil || len(entries) > 0 {
				found = name
			}
		}
	}
	if found != "" && !marked {
		return false, fmt.Errorf("%w, but %q exists: %s", ErrIdentityMissing, found, IdentityAdvice)
	}
	return marked, nil
}

// isFile tells a file from a directory, and from what cannot be opened.
func isFile(f env.FS, name string) bool {
	file, err := f.Open(name)
	if err != nil {
		return false
	}
	file.Close() // nothing was written
	return true
}

// clearForCreation removes what an interrupted creation has left. It keeps the directories of the WAL and the state, which may be on other
// disks.
func clearForCreation(f env.FS, dir string) error {
	marked, err := interrupted(f, dir)
	if err != nil {
		return err
	}
	if !marked {
		mark, err := f.Create(creating, 0)
		if err != nil {
			return fmt.Errorf("create data: %w", err)
		}
		if err := errors.Join(mark.Sync(), mark.Close(), f.SyncDir("")); err != nil {
			return fmt.Errorf("create data: %w", err)
		}
	}
	remains := []string{datadir.HardState, datadir.Peers, snapDir}
	for _, dir := range []string{walDir, stateDir} {
		entries, err := datadir.Entries(f, dir)
		if err != nil {
			remains = append(remains, dir) // it is missing, or no directory
		}
		for _, name := range entries {
			remains = append(remains, path.Join(dir, name))
		}
	}
	for _, name := range remains {
		if err := env.RemoveAll(f, name); err != nil {
			return fmt.Errorf("clear an interrupted creation: %w", err)
		}
	}
	return nil
}

func walConfig(cfg Config, id wal.Identity) wal.Config {
	return wal.Config{SegmentBytes: cfg.SegmentBytes, Seed: id.Incarnation}
}

func initialConf(members []apply.Member) *raftpb.ConfState {
	conf := &raftpb.ConfState{}
	for _, m := range members {
		if m.Learner {
			conf.Learners = append(conf.Learners, m.ID)
		} else {
			conf.Voters = append(conf.Voters, m.ID)
		}
	}
	return conf
}
