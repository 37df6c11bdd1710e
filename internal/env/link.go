package env

import (
	"errors"
	"io/fs"
	"os"
)

// Linker is an FS that supports hard links.
type Linker interface {
	// Link gives a file a second name. The error matches fs.ErrExist if that name is taken. Like a created name, the new one is durable
	// after SyncDir.
	Link(oldName, newName string) error
}

// Link creates a hard link, if files is a [Linker].
func Link(files FS, oldName, newName string) error {
	l, ok := files.(Linker)
	if !ok {
		return &fs.PathError{Op: "link", Path: newName, Err: errors.ErrUnsupported}
	}
	return l.Link(oldName, newName)
}

func (f *osFS) Link(oldName, newName string) error {
	from, err := f.resolve("link", oldName)
	if err != nil {
		return err
	}
	to, err := f.resolve("link", newName)
	if err != nil {
		return err
	}
	return noSpace(os.Link(from, to))
}

func (s subFS) Link(oldName, newName string) error {
	return Link(s.parent, s.in(oldName), s.in(newName))
}

func (f *readOnlyFS) Link(_, newName string) error { return refuse("link", newName) }
