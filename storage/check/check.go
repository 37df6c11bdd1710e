// Package check walks a data directory that no server uses and says what is wrong with it: each structure by itself, and
// then the structures against each other.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// It reads through the packages that own the files, with the code that a server reads them with, and changes nothing. A
// damaged structure does not hide the next: whatever can still be read is.
//
// What is proven when nothing is found: identity and hard state are whole; the log's frames have their checksums and
// form one chain; every page of the state file is in use at most once; every row, lease, member and alarm has its
// checksum; the history of every key is complete from its oldest row on; revisions grow and end at the store's; the
// applied index is in the log, with the log's term there (W2); the hard state's term is not behind the log's.
//
// What cannot be: that a log which simply ends early, in a state that has not applied what followed, was not longer
// once; and that all of it agrees with other members.
package check

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/internal/readerr"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Options say how to check.
type Options struct {
	// Dir is what the operator calls the data directory, for the commands in findings.
	Dir string
	// Subdir is the subdirectory of Dir that has the member's files, or "". The paths in the report include it.
	Subdir string
	// Pages is an optional second check of the state file's pages, such as backend.CheckPages. Its error counts as damage only if it
	// matches backend.ErrDamaged.
	Pages func(file string) ([]string, error)
	// Total is called once with the bytes that there are to read, Read with every part of them that was. Both may be nil.
	Total func(bytes int64)
	Read  func(bytes int64)
}

// ErrNoData says that a directory holds nothing of a member.
var ErrNoData = errors.New("no member data")

// Run checks the member's files below fsys. Damage is in the report. An error means that the check could not finish, and says nothing
// about damage. It may match ErrNoData or fs.ErrPermission.
func Run(fsys env.FS, o Options) (Report, error) {
	c := &checker{fs: fsys, o: o}
	names, err := fsys.List("")
	if err != nil {
		return Report{}, fmt.Errorf("list data directory: %w", err)
	}
	has := func(name string) bool { return slices.Contains(names, name) }
	switch {
	case !slices.ContainsFunc([]string{datadir.Identity, datadir.HardState, datadir.WAL, datadir.State}, has):
		return Report{}, fmt.Errorf("%s holds %w", o.Dir, ErrNoData)
	case has(datadir.Creating) && !has(datadir.Identity):
		c.note(Finding{Part: "identity", File: datadir.Creating, What: "the member's first start was interrupted before it voted or " +
			"acknowledged anything; the next start initializes the directory again"})
		return c.finish(), nil
	}
	total, err := c.size("")
	if err != nil {
		return Report{}, err
	}
	if o.Total != nil {
		o.Total(total)
	}
	c.memberList()
	c.identity()
	c.refused()
	c.hardState()
	c.peers()
	c.fence()
	c.state()
	c.log()
	c.judgeLog()
	c.judgeState()
	c.together()
	c.snapshots()
	if c.incomplete != nil {
		return Report{}, fmt.Errorf("the check is incomplete, which is no sign of corruption: %w", c.incomplete)
	}
	if has(datadir.Replay2) {
		c.note(Finding{Part: "wal", File: datadir.Replay2, What: "at least two consecutive starts crashed or were killed during the replay " +
			"of the WAL, or soon after it; see docs/disaster-recovery.md#end-a-crash-loop"})
	}
	if !has(datadir.Ballast) {
		c.note(Finding{Part: "ballast", File: datadir.Ballast, What: "the file that reserves disk space is missing; the member creates " +
			"it when there is enough space, unless the reserve is disabled"})
	}
	return c.finish(), nil
}

// finish returns the report, with paths relative to the data directory.
func (c *checker) finish() Report {
	for i := range c.report.Findings {
		f := &c.report.Findings[i]
		f.File = path.Join(c.o.Subdir, f.File)
	}
	if s := c.report.State; s != nil {
		s.File = path.Join(c.o.Subdir, s.File)
	}
	return c.report
}

// checker is one check under way.
type checker struct {
	fs     env.FS
	o      Options
	report Report
	// incomplete is an error that prevented a part of the check. The findings are then void.
	incomplete error

	// What could be read: nil, or false, where it could not.
	id       *wal.Identity
	listed   []apply.Member // as of the last change that the member wrote down, or the first ones
	hard     *wal.HardState
	wal      *wal.Inspection
	applied  applied
	stateBad *Finding // the damage to the state, judged once the log is known
}

// applied is how far the state has come.
type applied struct {
	index, term uint64
	members     []apply.Member
	roster      *apply.Roster
	ok          bool
}

func (c *checker) read(bytes int64) {
	if c.o.Read != nil {
		c.o.Read(bytes)
	}
}

// screen must see the error of every read, so that an inconclusive one is not reported as damage.
func (c *checker) screen(err error) {
	if readerr.Inconclusive(err) {
		c.incomplete = err
	}
}

func (c *checker) note(f Finding) {
	f.Start, f.Then = Note, ""
	c.report.Findings = append(c.report.Findings, f)
}

func (c *checker) damage(f Finding, v verdict) {
	f.Start, f.Then, f.Next = v.start, v.then, v.next
	c.report.Findings = append(c.report.Findings, f)
}

// parts are what a check reads. Whatever else is in a data directory is not the member's: the root of a volume has a
// lost+found that only root may read, and file servers and desktops leave .snapshot and .Trash.
var parts = []string{datadir.Identity, datadir.HardState, datadir.Peers, datadir.Members, datadir.WAL, datadir.State, datadir.Snap,
	datadir.Refused}

// size is the bytes of all files below a directory that a check reads. Its error is that of a name which this user must not
// read. Whatever else is wrong with a file the part of the check that reads it finds out.
func (c *checker) size(dir string) (total int64, err error) {
	names, err := c.fs.List(dir)
	if errors.Is(err, fs.ErrPermission) {
		return 0, fmt.Errorf("list %s: %w", dir, err)
	}
	if err != nil || len(names) == 0 {
		return c.sizeOf(dir)
	}
	for _, name := range names {
		if dir == "" && !slices.Contains(parts, name) {
			continue
		}
		below, err := c.size(path.Join(dir, name))
		if err != nil {
			return 0, err
		}
		total += below
	}
	return total, nil
}

func (c *checker) sizeOf(name string) (int64, error) {
	f, err := c.fs.Open(name)
	if errors.Is(err, fs.ErrPermission) {
		return 0, fmt.Errorf("open %s: %w", name, err)
	}
	if err != nil {
		return 0, nil
	}
	defer f.Close()
	n, err := f.Size()
	if err != nil {
		return 0, nil
	}
	return n, nil
}

func (c *checker) identity() {
	id, err := wal.LoadIdentity(c.fs)
	c.screen(err)
	f := Finding{Part: "identity", File: datadir.Identity}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		f.What = "the file is missing; without it, the WAL checksums cannot be verified"
		c.damage(f, c.identityLost())
		return
	case err != nil:
		f.What, f.Offset = err.Error(), at(0)
		c.damage(f, c.identityLost())
		return
	}
	founders, err := apply.DecodeMembers(id.Bootstrap)
	if err != nil {
		f.What = fmt.Sprintf("cannot decode the initial membership: %v", err)
		c.damage(f, c.identityLost())
		return
	}
	if c.listed == nil {
		c.listed = founders
	}
	c.id = &id
	c.report.Identity = &Identity{
		ClusterID: display.PaddedID(id.ClusterID), MemberID: display.PaddedID(id.MemberID), Incarnation: fmt.Sprintf("%x", id.Incarnation),
	}
}

// refused reports a directory that the member's peers refused in an earlier run.
func (c *checker) refused() {
	if c.id == nil {
		return
	}
	f := Finding{Part: PartRefused, File: datadir.Refused}
	switch reason, err := refusedfile.Load(c.fs, *c.id); {
	case err != nil:
		c.screen(err)
		f.What = err.Error()
	case reason != "":
		f.What = "other members refused this directory: " + reason
	default:
		return
	}
	c.damage(f, c.refusedByPeers())
}

func (c *checker) hardState() {
	copies, err := wal.InspectHardState(c.fs)
	c.screen(errors.Join(err, copies[0].Damage, copies[1].Damage))
	f := Finding{Part: "hardstate", File: datadir.HardState}
	if err != nil {
		f.What = "the file is missing"
		if !errors.Is(err, fs.ErrNotExist) {
			f.What = err.Error()
		}
		c.damage(f, c.votesLost())
		return
	}
	hard, ok := wal.NewestHardState(copies)
	if !ok {
		f.What, f.Offset = fmt.Sprintf("both copies are corrupt: copy 1: %v; copy 2: %v", copies[0].Damage, copies[1].Damage), at(0)
		c.damage(f, c.votesLost())
		return
	}
	c.hard = &hard
	c.report.HardState = &HardState{Term: hard.Term, Vote: display.PaddedID(hard.Vote), BootEpoch: hard.BootEpoch}
	for i, one := range copies {
		if one.Damage != nil {
			f.What, f.Offset = fmt.Sprintf("copy %d of 2 is corrupt: %v", i+1, one.Damage), at(one.Offset)
			c.damage(f, c.copyDamaged())
			return
		}
	}
	if copies[0].Sequence != copies[1].Sequence {
		f.What = fmt.Sprintf("the copies have sequence numbers %d and %d because a crash interrupted an update; the newer copy is used",
			copies[0].Sequence, copies[1].Sequence)
		c.note(f)
	}
}

func at(offset int64) *int64 { return &offset }
