package datadir

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
)

// Directories of the nested layout, relative to the data directory.
const (
	// Member has the member's files.
	Member = Etcd + "/quorumkv"
	// NewMember is being prepared, and will be renamed to Member.
	NewMember = Member + ".new"
	// OutgoingMember and IncomingMember have files that are leaving Member, or arriving from NewMember, on a file system that cannot rename
	// those directories.
	OutgoingMember = Member + ".outgoing"
	IncomingMember = Member + ".incoming"
	// EtcdBackup has etcd's files after a takeover, for a rollback.
	EtcdBackup = Etcd + "/etcd"
	// NewRoot is being prepared by --force-new-cluster in a flat directory, and will be renamed to Etcd.
	NewRoot = Etcd + ".new"
)

// Layout classifies the contents of a data directory.
type Layout int

const (
	// Empty has no data.
	Empty Layout = iota
	// Flat has the member's files at the top.
	Flat
	// Nested has the member's files in Member, so that tools can remove or replace the folder "member" as they do with etcd.
	Nested
	// EtcdData has etcd's database and WAL.
	EtcdData
	// EtcdDatabaseOnly has etcd's database. Its WAL is missing, or in another directory.
	EtcdDatabaseOnly
	// Switching has a takeover, a restore or a forced new cluster that the next start of the server continues.
	Switching
)

// ErrLayout is matched by the errors for contents that are ambiguous or incomplete.
var ErrLayout = errors.New("the data directory cannot be used")

// contents is what Inspect found.
type contents struct {
	flat, flatIdentity bool
	nested, prepared   bool // Member, NewMember
	newRoot            bool
	moving             bool // OutgoingMember, IncomingMember
	marker             bool // markers have the place of etcd's database
	etcdDatabase       bool
	etcdWAL            bool
	other              bool // any file below Etcd
}

// Inspect classifies a data directory, and changes nothing. The server and all offline commands rely on it, so that they agree.
func Inspect(files env.FS) (Layout, error) {
	c, err := readContents(files)
	if err != nil {
		return Empty, fmt.Errorf("inspect the data directory: %w", err)
	}
	refuse := func(why string) (Layout, error) {
		return Empty, fmt.Errorf("%w: %s. Nothing was changed", ErrLayout, why)
	}
	switch {
	case c.newRoot && !c.flatIdentity && !c.other:
		return Switching, nil
	case c.newRoot && !c.flatIdentity:
		return refuse("it has both member.new, from an interrupted --force-new-cluster, and member. Move away the one that you do not want")
	case c.flat && c.other:
		return refuse("it has QuorumKV's files at the top, and also a folder member, as a restore by etcd's tools creates it. To use that " +
			"folder, move everything else away. To keep QuorumKV's data, move member away")
	case c.flat:
		return Flat, nil
	case c.moving:
		return Switching, nil
	case c.nested && (c.etcdDatabase || c.etcdWAL):
		return refuse("it has QuorumKV's files in member/quorumkv, and etcd's in member/snap/db or member/wal. To use etcd's, move " +
			"member/quorumkv and member/etcd away. To keep QuorumKV's, move member/snap and member/wal away. Do that too if " +
			"member/snap/db has less than 1 KiB: it is then a damaged marker file")
	case c.nested:
		return Nested, nil
	case c.prepared && c.marker:
		return Switching, nil
	case c.etcdDatabase && c.etcdWAL:
		return EtcdData, nil
	case c.etcdDatabase:
		return EtcdDatabaseOnly, nil
	case c.etcdWAL:
		return refuse("it has etcd's WAL, but not its database member/snap/db. Put that file back. To replace this member instead, move " +
			"the folder member aside and start with --join URL-OF-ANOTHER-MEMBER --replace")
	case c.other:
		return refuse("the folder member has files, but no data in member/quorumkv and no database of etcd. Put the data back, or restore " +
			"a snapshot into an empty directory. To start without data, move the folder member aside")
	}
	return Empty, nil
}

// Files returns the member's files for an offline command, and their directory: "" or Member.
func Files(files env.FS) (member env.FS, dir string, err error) {
	layout, err := Inspect(files)
	switch {
	case err != nil:
		return nil, "", err
	case layout == Nested:
		return env.Sub(files, Member), Member, nil
	case layout == EtcdData, layout == EtcdDatabaseOnly:
		return nil, "", fmt.Errorf("%w: it belongs to etcd. Use etcd's tools on it, or start quorumkv on it to take it over", ErrLayout)
	case layout == Switching:
		return nil, "", fmt.Errorf("%w yet: a takeover, a restore or --force-new-cluster is not finished. Start the member to finish it", ErrLayout)
	}
	return files, "", nil
}

func readContents(files env.FS) (c contents, err error) {
	top, err := files.List("")
	if err != nil {
		return c, err
	}
	// WAL is missing from this list because etcd's --wal-dir often has that name.
	c.flat = slices.ContainsFunc(top, func(name string) bool {
		return slices.Contains([]string{Identity, HardState, Peers, State, Creating, Restoring}, name)
	})
	c.flatIdentity = slices.Contains(top, Identity)
	if slices.Contains(top, NewRoot) {
		if c.newRoot, err = env.Exists(files, path.Join(NewRoot, path.Base(Member), Identity)); err != nil {
			return c, err
		}
	}
	if !slices.Contains(top, Etcd) || isFile(files, Etcd) {
		return c, nil
	}
	found, err := filesBelow(files, Etcd)
	if err != nil {
		return c, err
	}
	for _, name := range found {
		c.other = true
		c.nested = c.nested || path.Dir(name) == Member
		c.prepared = c.prepared || path.Dir(name) == NewMember
		c.moving = c.moving || path.Dir(name) == OutgoingMember || path.Dir(name) == IncomingMember
		c.etcdWAL = c.etcdWAL || path.Dir(name) == EtcdWAL && IsEtcdWALFile(path.Base(name))
	}
	if slices.Contains(found, EtcdDatabase) {
		c.marker, err = IsMarker(files, EtcdDatabase)
		c.etcdDatabase = !c.marker
	} else {
		c.marker = slices.Contains(found, path.Join(EtcdWAL, WALMarker))
	}
	return c, err
}

// IsEtcdWALFile recognizes the name of a file of etcd's WAL.
func IsEtcdWALFile(name string) bool { return strings.HasSuffix(name, ".wal") && name != WALMarker }

// filesBelow returns the files in dir, and all entries of its subdirectories. It skips what a file system keeps at a mount point.
func filesBelow(files env.FS, dir string) (found []string, err error) {
	names, err := files.List(dir)
	if err != nil {
		return nil, err
	}
	for _, name := range withoutLostAndFound(names) {
		name = path.Join(dir, name)
		entries, err := files.List(name)
		switch {
		case err == nil:
		case errors.Is(err, fs.ErrPermission), !isFile(files, name):
			return nil, err
		default:
			found = append(found, name)
		}
		for _, entry := range withoutLostAndFound(entries) {
			found = append(found, path.Join(name, entry))
		}
	}
	return found, nil
}

// Entries lists a directory without the entry that a file system keeps at its mount point.
func Entries(files env.FS, dir string) ([]string, error) {
	names, err := files.List(dir)
	return withoutLostAndFound(names), err
}

func withoutLostAndFound(names []string) []string {
	return slices.DeleteFunc(names, func(name string) bool { return name == "lost+found" })
}

// isFile distinguishes a readable file from a directory, which a read-only file system can open too.
func isFile(files env.FS, name string) bool {
	_, err := env.ReadFile(files, name, 1)
	return err == nil
}
