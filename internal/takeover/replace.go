package takeover

import (
	"errors"
	"fmt"
	"io/fs"
	"path"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// --force-new-cluster replaces a QuorumKV member's files with new ones, and keeps the former files. The new ones are complete before the
// former ones move. A start after a crash discards the new files if none of the former ones has moved, and otherwise finishes the
// replacement.

// formerMember has the files from before --force-new-cluster.
const formerMember = "quorumkv.old"

// newRootMember will be datadir.Member when datadir.NewRoot is renamed.
const newRootMember = datadir.NewRoot + "/quorumkv"

// flatFiles are the names of a flat directory that move to formerMember. The identity comes first.
var flatFiles = []string{
	datadir.Identity, datadir.HardState, datadir.Peers, datadir.Members, datadir.WAL, datadir.State, datadir.Snap, datadir.Refused,
	datadir.Supersedes,
}

func markForced(member env.FS) error {
	return env.WriteFile(member, forcedFile, []byte("While this file exists, --force-new-cluster has no effect. A start without the flag removes it.\n"))
}

// replaceNested replaces the files in datadir.Member with those that build writes, identity last.
func (d disk) replaceNested(build func(to env.FS) error) error {
	if err := env.MakeDir(d.data, datadir.NewMember); err != nil {
		return err
	}
	if err := build(d.member(datadir.NewMember)); err != nil {
		return errors.Join(err, env.RemoveAll(d.data, datadir.NewMember))
	}
	return d.finishNested()
}

func (d disk) finishNested() error {
	former := path.Join(datadir.Etcd, formerMember)
	for n := 2; ; n++ {
		taken, err := env.Exists(d.data, former)
		if err != nil {
			return err
		}
		if !taken {
			break
		}
		former = fmt.Sprintf("%s/%s.%d", datadir.Etcd, formerMember, n)
	}
	if err := d.data.Remove(path.Join(datadir.Member, datadir.Ballast)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if err := renameDir(d.data, datadir.Member, datadir.OutgoingMember, former); err != nil {
		return err
	}
	return activate(d.data)
}

// replaceFlat gives a flat directory the nested layout, with the files that build writes. The name "member" is taken by a file, so the
// whole folder is built as datadir.NewRoot.
func (d disk) replaceFlat(build func(to env.FS) error) error {
	if err := env.MakeDir(d.data, newRootMember); err != nil {
		return err
	}
	if err := datadir.WriteMarkersIn(d.data, datadir.NewRoot); err != nil {
		return err
	}
	if err := build(d.member(newRootMember)); err != nil {
		return errors.Join(err, env.RemoveAll(d.data, datadir.NewRoot))
	}
	return d.finishFlat()
}

func (d disk) finishFlat() error {
	former := path.Join(datadir.NewRoot, formerMember)
	if err := env.MakeDir(d.data, former); err != nil {
		return err
	}
	for _, name := range flatFiles {
		if err := moveTree(d.data, name, path.Join(former, name)); err != nil {
			return err
		}
	}
	for _, name := range []string{datadir.Ballast, datadir.Creating, datadir.Restoring, datadir.AuthOff, datadir.Replay1, datadir.Replay2, datadir.Etcd} {
		if err := env.RemoveAll(d.data, name); err != nil {
			return err
		}
	}
	return rename(d.data, datadir.NewRoot, datadir.Etcd)
}

// finishReplacement completes an interrupted replacement in a directory that is datadir.Switching. It reports false if the directory has a
// takeover or a restore instead.
func (d disk) finishReplacement() (bool, error) {
	switch flat, err := env.Exists(d.data, path.Join(newRootMember, datadir.Identity)); {
	case err != nil:
		return false, err
	case flat:
		return true, d.finishFlat()
	}
	switch outgoing, err := hasEntries(d.data, datadir.OutgoingMember); {
	case err != nil:
		return false, err
	case outgoing:
		return true, d.finishNested()
	}
	switch incoming, err := hasEntries(d.data, datadir.IncomingMember); {
	case err != nil:
		return false, err
	case incoming:
		return true, activateRestored(d.data)
	}
	offered, err := env.Exists(d.data, path.Join(datadir.NewMember, offerFile))
	if err != nil || offered {
		return false, err
	}
	complete, err := env.Exists(d.data, path.Join(datadir.NewMember, datadir.Identity))
	switch {
	case err != nil:
		return false, err
	case !complete:
		return false, errInterruptedRestore
	}
	return true, activate(d.data)
}
