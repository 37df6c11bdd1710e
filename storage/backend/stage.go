package backend

import (
	"fmt"
	"io"
	"os" //determinism:ok a new generation is filled where bbolt will map it

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sys/writeback"
)

// Filling is a generation whose file is being written. The state in use is not touched. Stage or Discard ends it.
type Filling struct {
	g    generation
	o    Options
	file *os.File
	to   *writeback.File
	size int64
}

// Fill begins a generation, which gets the content of a snapshot (what [Pin.WriteTo] wrote) from Write. If the disk has no room for that
// many bytes, the error matches env.ErrNoSpace.
func Fill(fsys env.FS, dir string, o Options, size int64) (*Filling, error) {
	g, err := newGeneration(fsys, dir)
	if err != nil {
		return nil, fmt.Errorf("fill state: %w", err)
	}
	free, err := fsys.Free(dir)
	if err == nil && free < uint64(size) {
		err = fmt.Errorf("%d bytes are needed, %d are free: %w", size, free, env.ErrNoSpace)
	}
	if err != nil {
		g.remove() // best effort; the next sweep tries again
		return nil, fmt.Errorf("fill state %s: %w", g, err)
	}
	f := &Filling{g: g, o: o}
	if f.file, err = os.OpenFile(g.osPath(), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o600); err != nil {
		g.remove() // best effort; the next sweep tries again
		return nil, fmt.Errorf("fill state %s: %w", g, noSpace(err))
	}
	f.to = writeback.New(f.file)
	return f, nil
}

func (f *Filling) Write(p []byte) (int, error) {
	n, err := f.to.Write(p)
	f.size += int64(n)
	return n, noSpace(err)
}

// Stage opens the first bytes for reading. Only the generation staged last can be switched to. After an error nothing is left.
func (f *Filling) Stage(size int64) (*Staged, error) {
	err := f.cut(size)
	if closed := f.file.Close(); err == nil {
		err = closed
	}
	s := &Staged{g: f.g, o: f.o}
	if err == nil {
		err = checkFile(f.g.osPath())
	}
	if err == nil {
		s.db, err = openSurveyed(f.g.osPath(), f.o, true)
	}
	if err == nil {
		if err = f.g.nominate(); err != nil {
			s.db.abandon()
		}
	}
	if err != nil {
		f.g.remove() // best effort; the next sweep tries again
		return nil, fmt.Errorf("stage state %s: %w", f.g, noSpace(err))
	}
	return s, nil
}

// cut removes what is behind the first bytes.
func (f *Filling) cut(size int64) error {
	if size < f.size {
		return f.file.Truncate(size)
	}
	return nil
}

// finish makes the file durable.
func (f *Filling) finish(size int64) error {
	if err := f.cut(size); err != nil {
		return err
	}
	if !f.o.NoSync {
		if err := f.file.Sync(); err != nil {
			return err
		}
	}
	return f.g.fs.SyncDir(f.g.path())
}

// Discard removes the generation.
func (f *Filling) Discard() error {
	f.file.Close()
	if err := f.g.remove(); err != nil {
		return fmt.Errorf("discard unfinished state: %w", err)
	}
	return nil
}

// Stage is all of that for the content of a snapshot that is there.
func Stage(fsys env.FS, dir string, o Options, content io.Reader) (*Staged, error) {
	f, err := Fill(fsys, dir, o, 0)
	if err != nil {
		return nil, err
	}
	if _, err := io.Copy(f, content); err != nil {
		f.Discard() // best effort; the next sweep tries again
		return nil, fmt.Errorf("stage state %s: %w", f.g, err)
	}
	return f.Stage(f.size)
}

// Restage opens the generation that was staged last, after a crash has kept it from becoming current. The caller must verify its content,
// because the crash may have come before [Staged.Finish]. The error matches fs.ErrNotExist if there is no such generation.
func Restage(fsys env.FS, dir string, o Options) (*Staged, error) {
	g, err := nominatedGeneration(fsys, dir)
	if err == nil {
		err = g.syncNomination()
	}
	if err != nil {
		return nil, fmt.Errorf("open staged state: %w", err)
	}
	db, err := openSurveyed(g.osPath(), o, false)
	if err != nil {
		return nil, fmt.Errorf("open staged state %s: %w", g, err)
	}
	return &Staged{g: g, o: o, db: db}, nil
}

// Staged is a generation that is complete and not current.
type Staged struct {
	g        generation
	o        Options
	db       *DB
	finished bool
}

// DB is the generation, open for reading, for whoever wants to see what is in it before it counts.
func (s *Staged) DB() *DB { return s.db }

// Finish makes the generation durable, and opens its DB for writing. Switching to it takes no space then. Nobody may read it meanwhile, and
// whoever wants to read all of it does so before: then it is read once. After an error it can only be discarded.
func (s *Staged) Finish() error {
	if s.finished {
		return nil
	}
	file := s.db.file
	err := s.db.usage.Complete()
	if err == nil {
		free := s.db.usage.Freelist() // no sync between the two writes: this generation is not current yet
		if _, err = file.WriteAt(free.List, free.ListOffset); err == nil {
			_, err = file.WriteAt(free.Meta, free.MetaOffset)
		}
	}
	if err == nil && !s.o.NoSync {
		err = file.Sync()
	}
	if err == nil {
		err = s.g.fs.SyncDir(s.g.path())
	}
	if err == nil {
		err = s.g.fs.SyncDir(s.g.dir) // the nomination, for Restage
	}
	if err == nil {
		err = s.db.openAgain(s.g.osPath(), s.o)
	}
	if err != nil {
		return fmt.Errorf("finish state %s: %w", s.g, noSpace(err))
	}
	s.finished = true
	return nil
}

// Switch makes the generation current and returns it, open. It is finished before, if it was not. The caller has closed the DB of the old one,
// which is deleted. After an error either the old or the new generation is current: the next Open finds out.
func (s *Staged) Switch() (*DB, error) {
	err := s.Finish()
	if err == nil {
		err = s.g.makeCurrent()
	}
	if err != nil {
		s.db.abandon()
		return nil, fmt.Errorf("switch state: %w", err)
	}
	s.g.sweep()
	return s.db, nil
}

// Discard removes the generation.
func (s *Staged) Discard() error {
	s.db.abandon()
	if err := s.g.remove(); err != nil {
		return fmt.Errorf("discard staged state: %w", err)
	}
	return nil
}
