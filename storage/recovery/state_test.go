package recovery_test

import (
	"bytes"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/internal/sim/sample"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/check"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/recovery"
	"github.com/quorumkv/quorumkv/storage/wal"
)

const firstFile, secondFile = "state/0000000000000001/db", "state/0000000000000002/db"

var (
	must      = testkit.Must
	sampleWAL = wal.Config{Seed: sample.Incarnation, SegmentBytes: 4 << 10}
)

// twoCommits returns a member whose last two commits are at the indexes 41 and 51, and its state file after the first of them.
func twoCommits(t *testing.T) (f *memfs.FS, previous []byte) {
	f = makeSample(t, three)
	log, err := wal.Inspect(f, datadir.WAL, sampleWAL, 0, nil)
	must(t, err)
	db, err := backend.Open(f, datadir.State, backend.Options{MapBytes: 1 << 20, NoSync: true})
	must(t, err)
	previous = f.Peek(firstFile)
	m, err := apply.Open(db, sample.ClusterID, mvcc.Recent{})
	must(t, err)
	_, err = m.Apply(log.Entries[40:50], apply.RequestID{})
	must(t, errors.Join(err, m.Flush(), db.Close()))
	return f, previous
}

// wantEverything recovers, reads all keys back, and returns the plan's fallback.
func wantEverything(t *testing.T, f *memfs.FS) string {
	t.Helper()
	before := f.Peek(firstFile)
	p := open(t, f).Plan()
	if p.Index != 61 || p.Revision != 60 || p.Leases != 1 || p.Damaged != nil {
		t.Errorf("plan %+v", p)
	}
	to := recoverFrom(t, f, recovery.Options{})
	id, err := wal.LoadIdentity(to)
	must(t, err)
	readBack(t, to, id, 62)
	if !bytes.Equal(f.Peek(firstFile), before) {
		t.Error("the source has changed")
	}
	return p.Fallback
}

func TestEachLostPageOfTheLastCommit(t *testing.T) {
	f, previous := twoCommits(t)
	last, size, fallbacks := f.Peek(firstFile), os.Getpagesize(), 0
	previous = append(previous, make([]byte, len(last))...)
	for at := 0; at+size <= len(last); at += size {
		content := bytes.Clone(last)
		if copy(content[at:at+size], previous[at:]); bytes.Equal(content, last) {
			continue
		}
		must(t, os.WriteFile(f.MapPath(firstFile), content, 0o600))
		if wantEverything(t, f) != "" {
			fallbacks++
		}
	}
	if fallbacks < 2 {
		t.Errorf("only %d lost pages needed the previous commit", fallbacks)
	}
}

// fault changes the result of twoCommits.
type fault func(*testing.T, *memfs.FS)

// spoil corrupts a value in all commits of a file that have it.
func spoil(file string, entry int) fault {
	return func(t *testing.T, f *memfs.FS) {
		value := []byte(sample.Value(entry))
		must(t, os.WriteFile(f.MapPath(file), bytes.ReplaceAll(f.Peek(file), value, bytes.ToUpper(value)), 0o600))
	}
}

func quarantine(reason string) fault {
	return func(t *testing.T, f *memfs.FS) { must(t, backend.Condemn(f, datadir.State, reason)) }
}

// cutWAL keeps the entries after base up to last, and states a term for base.
func cutWAL(base, term, last uint64) fault {
	return func(t *testing.T, f *memfs.FS) {
		log, err := wal.Inspect(f, datadir.WAL, sampleWAL, 0, nil)
		must(t, err)
		must(t, wal.Rebuild(f, datadir.WAL, sampleWAL, wal.Snapshot{Index: base, Term: term}, log.Entries[base-1:last-1], base))
	}
}

func TestFallback(t *testing.T) {
	const previous, refused = "the previous commit of " + firstFile, ""
	lastCommit, bothCommits := spoil(firstFile, 45), spoil(firstFile, 15)
	diverged := quarantine("the history hash is 1, the majority has 2")
	noCurrent := func(t *testing.T, f *memfs.FS) { must(t, f.Remove("state/CURRENT")) }
	badCurrent := func(t *testing.T, f *memfs.FS) { must(t, env.WriteFile(f, "state/CURRENT", nil)) }
	noWAL := func(t *testing.T, f *memfs.FS) { must(t, env.RemoveAll(f, datadir.WAL)) }
	copied := func(t *testing.T, f *memfs.FS) {
		must(t, os.WriteFile(f.MapPath(secondFile), f.Peek(firstFile), 0o600))
	}
	for name, tc := range map[string]struct {
		faults []fault
		want   string
	}{
		"CURRENT missing":             {[]fault{noCurrent}, firstFile},
		"CURRENT and last commit":     {[]fault{badCurrent, lastCommit}, previous},
		"quarantined by a start":      {[]fault{lastCommit, quarantine("wrong checksum")}, previous},
		"WAL just reaches back":       {[]fault{lastCommit, cutWAL(41, 3, 61)}, previous},
		"other generation":            {[]fault{copied, bothCommits}, secondFile},
		"corrupt newer generation":    {[]fault{copied, spoil(secondFile, 15), badCurrent}, firstFile},
		"both commits":                {[]fault{bothCommits}, refused},
		"WAL compacted":               {[]fault{lastCommit, cutWAL(42, 3, 61)}, refused},
		"WAL of another history":      {[]fault{lastCommit, cutWAL(41, 2, 61)}, refused},
		"WAL missing":                 {[]fault{lastCommit, noWAL}, refused},
		"WAL ends before last commit": {[]fault{badCurrent, cutWAL(41, 3, 45)}, refused},
		"diverged":                    {[]fault{diverged}, refused},
		"copy of a diverged state":    {[]fault{copied, diverged, badCurrent}, refused},
	} {
		t.Run(name, func(t *testing.T) {
			f, _ := twoCommits(t)
			for _, inject := range tc.faults {
				inject(t, f)
			}
			if tc.want == refused {
				if _, err := recovery.Open(f); !errors.Is(err, recovery.ErrStateUnusable) {
					t.Errorf("got %v, want a refusal", err)
				}
			} else if got := wantEverything(t, f); got != tc.want {
				t.Errorf("used %q, want %q", got, tc.want)
			}
		})
	}
}

func TestTemporaryCopy(t *testing.T) {
	f, _ := twoCommits(t)
	spoil(firstFile, 45)(t, f)
	temp := t.TempDir()
	t.Setenv("TMPDIR", temp)
	open(t, f)
	must(t, os.Remove(temp)) // fails if the copy is left
	if _, err := recovery.Open(f); err == nil || errors.Is(err, recovery.ErrStateUnusable) || !strings.Contains(err.Error(), "TMPDIR") {
		t.Errorf("without a temporary directory: %v", err)
	}
}

// Each file operation fails in turn for lack of memory. The check and the plan may fail, but must not report damage.
func TestFailedReadIsNotDamage(t *testing.T) {
	f := makeSample(t, three)
	sound := open(t, f).Plan()
	for n, left := 1, 0; left <= 0; n++ {
		var failed memfs.Op
		left = n
		f.SetHook(func(op memfs.Op) error {
			if left--; left != 0 {
				return nil
			}
			failed = op
			return syscall.ENOMEM
		})
		if report, err := check.Run(f, check.Options{}); err == nil && report.Damaged() {
			t.Errorf("%v failed, and the check found %+v", failed, report.Findings)
		}
		switch s, err := recovery.Open(f); {
		case errors.Is(err, recovery.ErrStateUnusable):
			t.Errorf("%v failed: %v", failed, err)
		case err == nil:
			if s.Plan().Token != sound.Token {
				t.Errorf("%v failed, and the plan is %+v", failed, s.Plan())
			}
			must(t, s.Close())
		}
	}
}
