package backend

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
)

const (
	// condemnedName marks a generation that was found damaged; it holds the reason.
	condemnedName = "condemned"
	// evidenceName is where such a generation goes once another is current. There is one at the most: the last.
	evidenceName = "damaged"

	maxReasonBytes = 4096
)

// ErrSuspect is the ErrDamaged of a generation of which nothing is known but that two attempts to open it died. It may be
// sound: crashes of another cause look the same, and Options.Insist opens it.
var ErrSuspect = fmt.Errorf("the process crashed twice while opening the state file: %w", ErrDamaged)

// Condemn quarantines the current generation, durably: Open refuses it from then on (but see Options.Recheck), and when another
// generation takes its place it is kept as evidence. The first reason stays. The state may be open.
func Condemn(fsys env.FS, dir, reason string) error {
	g, err := currentGeneration(fsys, dir)
	if errors.Is(err, ErrDamaged) {
		return nil // nobody can open what nobody can name
	}
	if err == nil {
		err = g.condemn(reason)
	}
	if err != nil {
		return fmt.Errorf("quarantine state file: %w", err)
	}
	return nil
}

func (g generation) condemn(reason string) error {
	why, err := g.condemned()
	if err == nil && why == "" {
		err = writeFile(g.fs, g.file(condemnedName), []byte(reason+"\n"))
		if errors.Is(err, fs.ErrNotExist) {
			return nil // its directory is gone, and so nothing can be opened
		}
	}
	if err != nil {
		return err
	}
	// Also for a mark that is there: the process that made it may have been killed before it synced the name.
	return g.fs.SyncDir(g.path())
}

// condemned returns why the generation was condemned, "" if it was not.
func (g generation) condemned() (why string, err error) {
	f, err := g.fs.Open(g.file(condemnedName))
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	var b [maxReasonBytes]byte
	n, _ := f.ReadAt(b[:], 0) // the mark stands, with or without its reason
	if err := f.Close(); err != nil {
		return "", err
	}
	if why = strings.TrimSpace(string(b[:n])); why == "" {
		why = "reason unknown"
	}
	return why, nil
}

// refuseCondemned returns an error for a quarantined generation, unless recheck, which may be nil, wants it read again.
func (g generation) refuseCondemned(recheck func(reason string) bool) error {
	why, err := g.condemned()
	if err == nil && why != "" && (recheck == nil || !recheck(why)) {
		err = fmt.Errorf("the file was quarantined earlier: %s: %w", why, ErrDamaged)
	}
	return err
}

// release ends the quarantine of a generation, if there is one. The caller syncs the directory.
func (g generation) release() error {
	quarantined, err := g.has(condemnedName)
	if quarantined && err == nil {
		err = g.fs.Remove(g.file(condemnedName))
	}
	if err != nil {
		return fmt.Errorf("remove marker %s: %w", condemnedName, err)
	}
	return nil
}

// worthKeeping reports whether there is reason to keep the generation after its end.
func (g generation) worthKeeping() bool {
	for _, name := range []string{condemnedName, reopeningName} {
		if found, err := g.has(name); err == nil && found {
			return true
		}
	}
	return false
}

// setAside makes the generation the evidence, in the place of what was that.
func (g generation) setAside() error {
	place := path.Join(g.dir, evidenceName)
	if err := removeDirectory(g.fs, place); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("remove old evidence: %w", err)
	}
	if err := g.fs.Rename(g.path(), place); err != nil {
		return fmt.Errorf("keep %s as evidence: %w", g, err)
	}
	return nil
}
