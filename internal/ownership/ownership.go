// Package ownership decides whether a process may use the files of a data directory. A copy shares files with the original if wal, state
// or member is a symbolic link or a mount point, or if it was made with hard links. A start on the copy would change the original's data.
//
// A running member is protected by locks on every part that can be shared. A stopped member is protected by the file wal/owner, which
// names the data directory that last started with this WAL. A copy finds that record through the link, or has copied it. The copy is
// refused while the named directory is another directory and still has one of the same files. A directory that was moved, restored or
// mounted at another path therefore starts, and becomes the owner.
//
// Without a record, or if the owner's path is not visible, a copy of a stopped member cannot be told from a moved directory.
package ownership

import (
	"cmp"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Dir is a data directory that a process is going to change.
type Dir struct {
	Path string
	// WAL is the member's WAL directory, if the process first points the link there.
	WAL string
	// Replacing is set for --force-new-cluster, which only reads the member's WAL, state and hard state, and creates new ones.
	Replacing bool
}

// Claim holds the locks on the parts of a data directory. The zero value holds none.
type Claim struct {
	dir    Dir
	locked []*env.Lock
}

// Acquire fails unless the caller, which has locked the data directory itself, may change its files. It writes nothing, and first releases
// the locks of an earlier call. The caller must close the claim even after an error.
func (c *Claim) Acquire(d Dir) error {
	c.release()
	c.dir = d
	if err := d.checkOwner(); err != nil { // before the locks, or a copy that restarts in a loop could keep the owner from starting
		return err
	}
	return cmp.Or(c.lockIdle(env.LockExclusive), d.checkOwner())
}

// Read locks the parts of a data directory for a command that only reads them, which any copy may do while their owner is stopped.
func Read(path string) (*Claim, error) {
	c := &Claim{dir: Dir{Path: path}}
	if err := c.lockIdle(env.LockShared); err != nil {
		c.release()
		return nil, err
	}
	return c, nil
}

// Preview returns the error of [Claim.Acquire], and keeps no lock. running is set if a member runs on this directory and has the locks.
func (d Dir) Preview(running bool) error {
	if err := d.checkOwner(); err != nil || running {
		return err
	}
	c := Claim{dir: d}
	defer c.release()
	return c.lockIdle(env.LockShared)
}

// Record locks the parts that were created since [Claim.Acquire], and records the directory as the owner. A start calls it once the member's
// files have passed their checks, and before the member votes or serves. After an error or a crash, the record is the old or the new one.
func (c *Claim) Record() error {
	if err := c.lock(env.LockExclusive); err != nil {
		return err
	}
	member := c.dir.member()
	id, err := wal.LoadIdentity(env.ReadOnlyDir(member))
	if err != nil {
		return err
	}
	path, err := realPath(c.dir.Path)
	if err != nil {
		return err
	}
	err = record{incarnation: id.Incarnation, dataDir: path}.store(filepath.Join(member, datadir.WAL))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // the WAL is lost, and the member will fetch a new one
	}
	return err
}

// Close releases the locks. It cannot fail.
func (c *Claim) Close() error {
	c.release()
	return nil
}

func (c *Claim) release() {
	for _, f := range c.locked {
		_ = f.Close() // nothing was written
	}
	c.locked = nil
}

// lock locks the parts that are not locked yet. It skips a part that cannot be opened, because the code that reads that part reports the
// error and its remedy, and a part for which the file system has no locks.
func (c *Claim) lock(lock func(string) (*env.Lock, error)) error {
	for _, p := range c.dir.parts() {
		if p.is(c.dir.Path) || slices.ContainsFunc(c.locked, p.isOpenAs) {
			continue
		}
		f, err := lock(p.path)
		if errors.Is(err, env.ErrInUse) {
			return c.dir.inUse(p)
		}
		if err == nil {
			c.locked = append(c.locked, f)
		}
	}
	return nil
}

// lockIdle is lock for a process that has no file open yet. It also looks for a member of 0.4.0 or earlier, which locks only its data
// directory.
func (c *Claim) lockIdle(lock func(string) (*env.Lock, error)) error {
	if err := c.lock(lock); err != nil {
		return err
	}
	parts := c.dir.parts()
	external := slices.ContainsFunc(parts, part.isExternal)
	for _, p := range withFiles(parts) {
		mayBeShared := external || hasHardLinks(p.info)
		if mayBeShared && p.info.Mode().IsRegular() && hasWriter(p.path) {
			return c.dir.inUse(p)
		}
	}
	return nil
}

// checkOwner fails if a record shows that another data directory, or another member, owns a part that the process would change.
func (d Dir) checkOwner() error {
	parts := d.parts()
	changed := slices.DeleteFunc(slices.Clone(parts), func(p part) bool { return d.Replacing && p.current })
	for _, p := range parts {
		if p.name != datadir.WAL {
			continue
		}
		owner, ok := loadRecord(p.path)
		if !ok {
			continue
		}
		if p.current && p.isExternal() && d.isOtherMemberThan(owner) {
			return foreignWAL(p, owner)
		}
		if shared, ok := d.sharedWith(owner.dataDir, changed); ok {
			return d.isCopy(shared, p, owner)
		}
	}
	return nil
}

func (d Dir) isOtherMemberThan(owner record) bool {
	id, err := wal.LoadIdentity(env.ReadOnlyDir(d.member()))
	return err == nil && id.Incarnation != owner.incarnation
}

// sharedWith returns the first of the parts, or of their files, that another data directory has too.
func (d Dir) sharedWith(dataDir string, parts []part) (shared part, ok bool) {
	if info, err := os.Stat(dataDir); err != nil || (part{info: info}).is(d.Path) {
		return part{}, false
	}
	theirs := withFiles(Dir{Path: dataDir}.parts())
	for _, p := range withFiles(parts) {
		if slices.ContainsFunc(theirs, func(q part) bool { return os.SameFile(p.info, q.info) }) {
			return p, true
		}
	}
	return part{}, false
}
