package chain

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"
	"strings"
	"time"
)

// JournalMagic begins every journal file.
const JournalMagic = "QKVJRNL1"

const (
	journalSuffix = ".journal"

	kindCheck   = 1
	kindAuth    = 2
	kindLockout = 3
)

// JournalName is the name of the journal that begins together with the file of revisions with that number.
func JournalName(number int) string { return fmt.Sprintf("%0*d%s", revsDigits, number, journalSuffix) }

// Check is the result of a linearizable read of the source. Everything up to Revision and Auth was written before Answered, and
// everything later was written after Asked.
type Check struct {
	Asked, Answered time.Time
	Revision        int64
	Auth            AuthVersion
	// Resumed is set on the first check after the backup was stopped or disconnected.
	Resumed bool
	// Denied is set if the source stopped accepting the backup's user. That proves a change of users, and Auth is a lower bound.
	Denied bool
}

// storedCheck is the content of a check record. The record's time is Answered.
type storedCheck struct {
	Asked, Revision          int64
	AuthRevision             uint64
	Enabled, Resumed, Denied bool
}

// Append appends the check as a journal record.
func (c Check) Append(b []byte) ([]byte, error) {
	return appendFrame(b, kindCheck, c.Answered, func(b []byte) ([]byte, error) {
		return binary.Append(b, binary.LittleEndian,
			storedCheck{c.Asked.UnixMilli(), c.Revision, c.Auth.Revision, c.Auth.Enabled, c.Resumed, c.Denied})
	})
}

// storedAuth is the content of an auth record.
type storedAuth struct {
	Revision uint64    `json:"revision"`
	Enabled  bool      `json:"enabled"`
	Snapshot int64     `json:"snapshot,omitempty"` // the revision of the chain's snapshot, if the users are from that snapshot
	Delta    []AuthRow `json:"delta"`              // against the previous auth record of the same file
	Full     bool      `json:"full,omitempty"`     // Delta is against no users, because the writer did not know the previous record
}

// AppendAuth appends an auth record. previous is the last Auth in the same file. snapshot is the revision of the chain's snapshot if
// a was read from that snapshot, and 0 otherwise.
func AppendAuth(b []byte, at time.Time, previous, a Auth, snapshot int64) ([]byte, error) {
	return appendFrame(b, kindAuth, at, func(b []byte) ([]byte, error) {
		content, err := json.Marshal(storedAuth{a.Revision, a.Enabled, snapshot, diffRows(previous.Rows, a.Rows), previous.Rows == nil})
		return append(b, content...), err
	})
}

// AppendLockout appends a record that the backup ended because the source rejected its user.
func AppendLockout(b []byte, at time.Time) ([]byte, error) {
	return appendFrame(b, kindLockout, at, func(b []byte) ([]byte, error) { return b, nil })
}

// Journal is the content of the journal files of a chain. It is empty for chains from builds that wrote no journal.
type Journal struct {
	checks  []Check        // in the order of the files
	auths   [][]storedAuth // by file
	base    Check          // the position of the chain's snapshot; zero if it was not recorded
	lockout time.Time      // when the backup lost its permission; zero if it did not, or if a later check succeeded
}

// Journal reads the journal of a chain. A file ends at its first corrupt record; [Journal.Confirms] detects the loss.
func (c Chain) Journal(fsys fs.FS) (*Journal, error) {
	entries, err := fs.ReadDir(fsys, c.Name)
	if err != nil {
		return nil, err
	}
	j := new(Journal)
	for _, e := range entries {
		if !strings.HasSuffix(e.Name(), journalSuffix) {
			continue
		}
		name := path.Join(c.Name, e.Name())
		if err := j.readFile(fsys, name); !errors.Is(err, io.EOF) && !errors.Is(err, ErrDamaged) {
			return nil, fmt.Errorf("%s: %w", name, err)
		}
	}
	return j, nil
}

// readFile returns the error that ends the file, which is io.EOF if the file is intact.
func (j *Journal) readFile(fsys fs.FS, name string) error {
	file, err := fsys.Open(name)
	if err != nil {
		return err
	}
	defer file.Close()
	in, err := newReader(file, JournalMagic)
	j.auths = append(j.auths, nil)
	if err != nil {
		return err
	}
	return j.addRecords(in)
}

// addRecords continues the last file. It returns the error that ends the records, which is io.EOF if they are intact.
func (j *Journal) addRecords(in *Reader) (err error) {
	for err == nil {
		var f frame
		if f, err = in.frame(); err == nil {
			err = j.add(f)
		}
	}
	return err
}

func (j *Journal) addCheck(c Check) { j.checks, j.lockout = append(j.checks, c), time.Time{} }

func (j *Journal) add(f frame) error {
	switch f.kind {
	case kindCheck:
		var s storedCheck
		if _, err := binary.Decode(f.content, binary.LittleEndian, &s); err != nil {
			return ErrDamaged
		}
		j.addCheck(Check{
			Asked: time.UnixMilli(s.Asked).UTC(), Answered: f.time, Revision: s.Revision, Auth: AuthVersion{s.AuthRevision, s.Enabled},
			Resumed: s.Resumed, Denied: s.Denied,
		})
	case kindAuth:
		var s storedAuth
		if err := json.Unmarshal(f.content, &s); err != nil {
			return ErrDamaged
		}
		file := &j.auths[len(j.auths)-1]
		*file = append(*file, s)
		if s.Snapshot != 0 {
			j.base = Check{Asked: f.time, Answered: f.time, Revision: s.Snapshot, Auth: AuthVersion{s.Revision, s.Enabled}}
		}
	case kindLockout:
		j.lockout = f.time
	default:
		return fmt.Errorf("unknown record kind %d: %w", f.kind, ErrNewer)
	}
	return nil
}

// IsEmpty reports whether the chain has no journal.
func (j *Journal) IsEmpty() bool { return len(j.checks) == 0 }

// Lockout returns when the backup ended because the source rejected its user. ok is false if that did not happen, or if the chain was
// continued afterwards.
func (j *Journal) Lockout() (at time.Time, ok bool) { return j.lockout, !j.lockout.IsZero() }

// Started returns the time of the check that followed the start of the chain, or the zero time if the journal began later.
func (j *Journal) Started() time.Time {
	if j.IsEmpty() || j.checks[0].Resumed {
		return time.Time{}
	}
	return j.checks[0].Asked
}

// HasSnapshotAuth reports whether the users of the chain's snapshot are recorded.
func (j *Journal) HasSnapshotAuth() bool { return j.base.Revision != 0 }

// Confirms reports whether the journal has the check that a mark was made from. If it does not, the end of the journal is lost, or
// the mark is from a build that wrote no journal.
func (j *Journal) Confirms(m Mark) bool {
	return slices.ContainsFunc(j.checks, func(c Check) bool { return c.Revision == m.Revision && c.Asked.Equal(m.Time) })
}

// SavedAuthRevision returns the highest auth revision up to limit whose users are saved, or 0.
func (j *Journal) SavedAuthRevision(limit uint64) (revision uint64) {
	for _, file := range j.auths {
		for _, s := range file {
			if s.Revision <= limit {
				revision = max(revision, s.Revision)
			}
		}
	}
	return revision
}

// savedAuth rebuilds the users of an auth revision from the deltas. It returns nil if they are not saved.
func (j *Journal) savedAuth(revision uint64) *Auth {
	for _, file := range j.auths {
		var rows []AuthRow
		for _, s := range file {
			if s.Full {
				rows = nil
			}
			if rows = patchRows(rows, s.Delta); s.Revision == revision {
				return &Auth{AuthVersion{s.Revision, s.Enabled}, rows}
			}
		}
	}
	return nil
}
