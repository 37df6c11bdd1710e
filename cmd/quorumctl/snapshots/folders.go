package snapshots

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	names "github.com/quorumkv/quorumkv/storage/datadir"
)

// folders are the data directories of a restore: DIR alone for one member, DIR/NAME for each of several. They are made as NAME.part and
// get their names when all are complete.
//
// A DIR that is there already, as the place where a volume is mounted, cannot get another name. It is filled where it is. Nothing starts
// on half of it either: the identity comes last. The file [names.Restoring] is there meanwhile, and explains the remains of a crash.
type folders struct {
	dir   string
	found bool // dir was there
	flat  bool // the nested layout shows by itself that a restore is unfinished, and must not have the file names.Restoring
	each  []folder
}

type folder struct {
	name string // as it will be called
	work string // as it is called now
	os   *env.OS
}

// partial is what a folder's name ends with until it is complete.
const partial = ".part"

// makeFolders makes what a restore fills. Nothing is made if something is in the way.
func makeFolders(dir string, members []apply.Member, flat bool) (*folders, error) {
	f := &folders{dir: dir, flat: flat}
	var err error
	if f.found, err = vacant(dir); err != nil {
		return nil, err
	}
	for _, m := range members {
		one := folder{name: dir}
		if len(members) > 1 {
			one.name = filepath.Join(dir, m.Name)
		}
		one.work = one.name + partial
		if len(members) == 1 && f.found {
			one.work = one.name
		} else if exists(one.work) {
			return nil, exit.Errorf(exit.Failure, "%s exists: an earlier restore was interrupted, or is still running", one.work).
				Hint("specify another --data-dir, or move that directory away when no restore is running; nothing was changed")
		}
		f.each = append(f.each, one)
	}
	if f.inPlace() && flat {
		if err := os.WriteFile(filepath.Join(dir, names.Restoring), nil, 0o600); err != nil {
			return nil, unusable(dir, err)
		}
	}
	for i := range f.each {
		f.each[i].os, err = env.NewOS(f.each[i].work)
		if errors.Is(err, env.ErrInUse) { // the files belong to the process that has the lock
			return nil, errors.Join(unusable(dir, err), f.release())
		}
		if err != nil {
			return nil, errors.Join(unusable(dir, err), f.discard())
		}
	}
	return f, nil
}

func (f *folders) inPlace() bool { return f.found && len(f.each) == 1 }

// vacant tells whether a folder is there. One in which there is something is refused.
func vacant(dir string) (found bool, err error) {
	info, err := os.Lstat(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err == nil {
		info, err = os.Stat(dir)
	}
	if err != nil {
		return false, unusable(dir, err)
	}
	if !info.IsDir() {
		return false, exit.Errorf(exit.Failure, "--data-dir %s is a file", dir).
			Hint("specify a new or empty directory; nothing was changed")
	}
	inside, err := content(dir)
	if err != nil {
		return false, unusable(dir, err)
	}
	isPartial := func(name string) bool {
		return strings.HasSuffix(name, partial) && exists(filepath.Join(dir, name, names.State))
	}
	if slices.Contains(inside, names.Restoring) && !slices.Contains(inside, names.Identity) || slices.ContainsFunc(inside, isPartial) {
		return false, exit.Errorf(exit.Failure, "--data-dir %s is not empty: an earlier restore was interrupted, or is still running", dir).
			Hint("specify a new directory, or move the content of this one (%s) away when no restore is running",
				display.Text(strings.Join(inside, ", ")))
	}
	if len(inside) > 0 {
		return false, exit.Errorf(exit.Failure, "--data-dir %s is not empty: it contains %s", dir, display.Text(inside[0])).
			Hint("specify a new directory, or move this one away; nothing was changed")
	}
	return true, nil
}

// unusable says why nothing can be made there.
func unusable(dir string, err error) error {
	f := exit.Errorf(exit.Failure, "--data-dir %s: %w", dir, err)
	if errors.Is(err, fs.ErrPermission) {
		f.Hint("run the command as a user with write access, or specify another directory")
	}
	return f
}

// content lists what is in a folder, but for what each new ext4 volume has.
func content(dir string) (names []string, err error) {
	entries, err := os.ReadDir(dir)
	for _, e := range entries {
		if e.Name() != "lost+found" {
			names = append(names, e.Name())
		}
	}
	return names, err
}

// files are the insides of the folders, in the order of the members.
func (f *folders) files() (files []env.FS) {
	for _, one := range f.each {
		files = append(files, one.os.Env().FS)
	}
	return files
}

// publish gives complete folders their names.
func (f *folders) publish() error {
	if err := f.release(); err != nil {
		return err
	}
	if f.inPlace() {
		if !f.flat {
			return nil
		}
		return os.Remove(filepath.Join(f.dir, names.Restoring))
	}
	for _, one := range f.each {
		if err := datadir.Publish(one.work, one.name); err != nil {
			return err
		}
	}
	return nil
}

// release ends the use of the folders.
func (f *folders) release() (err error) {
	for i := range f.each {
		if f.each[i].os != nil {
			err = errors.Join(err, f.each[i].os.Close())
		}
		f.each[i].os = nil
	}
	return err
}

// discard removes what was made.
func (f *folders) discard() error {
	err := f.release()
	for _, one := range f.each {
		if one.work != one.name {
			err = errors.Join(err, os.RemoveAll(one.work))
			continue
		}
		names, listing := content(one.work)
		err = errors.Join(err, listing)
		for _, name := range names {
			err = errors.Join(err, os.RemoveAll(filepath.Join(one.work, name)))
		}
	}
	if !f.found && len(f.each) > 1 {
		err = errors.Join(err, os.Remove(f.dir))
	}
	return err
}
