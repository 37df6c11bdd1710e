package backup

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

const (
	// orphanAge is when a chain goes whose snapshot never arrived.
	orphanAge = 24 * time.Hour
	// goneSuffix is on chains that are being deleted: half of one must not look like a whole one.
	goneSuffix = ".gone"
	// probeName is the pattern of a file that is written to see whether the folder takes anything, and probeBytes its size.
	probeName  = "probe-*.part"
	probeBytes = 1 << 20
)

// folder is where the chains are.
type folder struct{ path string }

// open makes the folder, but none above it: a disk that is not mounted should not go unnoticed.
func (f folder) open() error {
	if err := os.Mkdir(f.path, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
		return err
	}
	return f.probe(0)
}

// probe writes and deletes a file, which has room for so many bytes.
func (f folder) probe(bytes int64) error {
	file, err := os.CreateTemp(f.path, probeName)
	if err != nil {
		return err
	}
	if err = snapfile.Reserve(file, max(bytes, probeBytes)); err == nil {
		_, err = file.Write(make([]byte, probeBytes))
	}
	if err == nil {
		err = file.Sync()
	}
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}

// touch makes and deletes an empty file.
func (f folder) touch() error {
	file, err := os.CreateTemp(f.path, probeName)
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}

// writeFile replaces a small file of a chain atomically and durably.
func writeFile(path string, content []byte) error {
	return atomicfile.Write(path, content, atomicfile.Options{Mode: 0o600, Sync: true, TempSuffix: ".part"})
}

func (f folder) fs() fs.FS                  { return os.DirFS(f.path) }
func (f folder) of(c chain.Chain) string    { return filepath.Join(f.path, c.Name) }
func (f folder) base(c chain.Chain) string  { return filepath.Join(f.path, c.Name, chain.BaseName) }
func (f folder) hasBase(c chain.Chain) bool { return exists(f.base(c)) }

func exists(path string) bool {
	_, err := os.Lstat(path)
	return err == nil
}

// newest returns the newest complete chain of a cluster.
func (f folder) newest(cluster uint64) (newest chain.Chain, ok bool, err error) {
	all, err := chain.List(f.fs())
	for _, c := range all {
		if c.ClusterID != cluster {
			continue
		}
		// A mark that cannot be read is no reason to begin anew.
		if _, complete, markErr := c.Complete(f.fs()); complete || markErr != nil {
			newest, ok = c, true
		}
	}
	return newest, ok, err
}

// create makes the folder of a new chain. Its name is later than all others, also when the clock was set back.
func (f folder) create(cluster uint64, now time.Time) (chain.Chain, error) {
	for {
		all, err := chain.List(f.fs())
		if err != nil {
			return chain.Chain{}, err
		}
		for _, c := range all {
			if earliest := c.Began.Add(time.Second); c.ClusterID == cluster && now.Before(earliest) {
				now = earliest
			}
		}
		c := chain.New(now, cluster)
		err = os.Mkdir(f.of(c), 0o700)
		if errors.Is(err, fs.ErrExist) { // another run was quicker
			now = now.Add(time.Second)
			continue
		}
		if err == nil {
			err = atomicfile.SyncDir(f.path)
		}
		return c, err
	}
}

// recordLineage writes the lineage of a new chain: a new one if the source has diverged, otherwise the newest complete chain's.
func (f folder) recordLineage(c chain.Chain, diverged bool) error {
	lineage := c.Name
	if !diverged {
		before, ok, err := f.newest(c.ClusterID)
		if lineage = ""; ok {
			lineage, _, err = before.Lineage(f.fs())
		}
		if err != nil {
			return err
		}
	}
	return writeFile(filepath.Join(f.of(c), chain.LineageName), []byte(lineage))
}

// retire deletes the oldest chain of a cluster, if it ended longer than keep ago and newest is another one. It deletes one only:
// should the clock be wrong, the others are still there when somebody sees it. It returns what it deleted, or "". The last chain of an earlier
// lineage stays: it may be the only backup of the real data.
func (f folder) retire(newest chain.Chain, keep time.Duration, now time.Time) (string, error) {
	all, err := chain.List(f.fs())
	if err != nil {
		return "", err
	}
	lineages, err := chain.Lineages(f.fs())
	if err != nil {
		return "", err
	}
	var retired string
	for _, c := range all {
		endsLineage := slices.ContainsFunc(lineages, func(l []chain.Chain) bool { return l[len(l)-1].Name == c.Name })
		if c.ClusterID != newest.ClusterID || !c.Began.Before(newest.Began) || endsLineage {
			continue
		}
		switch mark, complete, err := c.Complete(f.fs()); {
		case err != nil: // nobody knows how old it is
		case !complete && !f.hasBase(c):
			if now.Sub(c.Began) > orphanAge {
				err = f.remove(c)
			}
			if err != nil {
				return retired, err
			}
		case retired == "":
			ended := c.Began
			if complete {
				ended = mark.Time
			}
			if now.Sub(ended) <= keep {
				return "", f.sweep()
			}
			if err := f.remove(c); err != nil {
				return "", err
			}
			retired = c.Name
		}
	}
	return retired, f.sweep()
}

func (f folder) remove(c chain.Chain) error {
	gone := f.of(c) + goneSuffix
	if err := os.Rename(f.of(c), gone); err != nil {
		return err
	}
	return os.RemoveAll(gone)
}

// sweep deletes the rest of chains whose deletion was interrupted.
func (f folder) sweep() error {
	entries, err := os.ReadDir(f.path)
	for _, e := range entries {
		name, gone := strings.CutSuffix(e.Name(), goneSuffix)
		if _, ok := chain.Parse(name); ok && gone {
			err = errors.Join(err, os.RemoveAll(filepath.Join(f.path, e.Name())))
		}
	}
	return err
}

// mark replaces the file that says up to where a chain is complete.
func (f folder) mark(c chain.Chain, m chain.Mark) error {
	return writeFile(filepath.Join(f.of(c), chain.CompleteName), []byte(m.String()))
}

// errNoEnd means that a chain has no change by which its source could be recognised.
var errNoEnd = errors.New("the cluster had no writes when the chain started")

// end returns the newest revision of a chain up to a limit, which its source must have as well, and the first one. Both may come
// from the snapshot.
func (f folder) end(c chain.Chain, limit int64) (last source.Revision, first int64, err error) {
	begin, end, err := c.Ends(f.fs(), limit)
	if err != nil || end.Revision != nil {
		return source.Revision{Number: end.Number(), Events: end.Revision.GetEvents()}, begin.Number(), err
	}
	last.Number, last.Events, err = convert.Newest(f.base(c))
	if err == nil && len(last.Events) == 0 {
		err = errNoEnd
	}
	return last, last.Number, err
}

// settle brings to the disk what an earlier run may not have brought there. It returns the number of the newest file, 0 if there
// is none.
func (f folder) settle(c chain.Chain) (newest int, err error) {
	files, err := c.Files(f.fs())
	if err != nil || len(files) == 0 {
		return 0, err
	}
	if newest = files[len(files)-1]; newest != len(files) {
		return newest, fmt.Errorf("%w: some of its %d revision files are missing", errUnfit, newest)
	}
	file, err := os.OpenFile(filepath.Join(f.of(c), chain.RevsName(newest)), os.O_RDWR, 0)
	if err != nil {
		return newest, err
	}
	return newest, errors.Join(file.Sync(), file.Close())
}
