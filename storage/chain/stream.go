package chain

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"math"
	"slices"
	"time"
)

// Segment is a piece of a chain: whole records of its journal, and records of revisions. Both continue the previous segment's.
type Segment struct{ Journal, Revisions []byte }

// Stream reads a chain from segments. It takes a segment only when it needs one, and does not keep revisions that it has delivered.
type Stream struct {
	// Journal grows with each segment. Once a [Part] has ended, it has all that describes the restore point.
	Journal *Journal

	name    string
	next    func() (Segment, error)
	mark    Check
	pending bytes.Buffer // revisions that were taken and not read yet
	err     error        // that next has returned
}

// NewStream returns the stream of the segments that next returns. The error of next is io.EOF after the last segment, and matches
// ErrDamaged for a missing or changed one. mark is the check from which the chain's mark was made.
func (c Chain) NewStream(mark Check, next func() (Segment, error)) *Stream {
	return &Stream{Journal: &Journal{auths: make([][]storedAuth, 1)}, name: c.Name, next: next, mark: mark}
}

// History reads the revisions after one that the chain's snapshot has. A stream has only one history.
func (s *Stream) History(after int64) *History {
	return &History{stream: s, last: after, name: s.name, in: &Reader{in: bufio.NewReader(revisionBytes{s})}, end: math.MaxInt64}
}

// Err returns why a segment could not be read. It is nil for a stream that is intact as far as it was read.
func (s *Stream) Err() error {
	if s.err == io.EOF {
		return nil
	}
	return s.err
}

// take adds the next segment to the journal and to pending. It returns false if no segment follows.
func (s *Stream) take() bool {
	if s.err != nil {
		return false
	}
	var segment Segment
	if segment, s.err = s.next(); s.err != nil {
		s.confirm()
		return false
	}
	if err := s.Journal.addRecords(&Reader{in: bufio.NewReader(bytes.NewReader(segment.Journal))}); !errors.Is(err, io.EOF) {
		s.err = err
		return false
	}
	s.pending.Write(segment.Revisions)
	return true
}

// confirm ends the journal with the check of the mark. No segment has that check while the source is idle, and a restore to an earlier
// point does not read the segment that has it.
func (s *Stream) confirm() {
	if s.Err() == nil && !s.Journal.Confirms(Mark{s.mark.Revision, s.mark.Asked}) {
		s.Journal.addCheck(s.mark)
	}
}

// writtenBy is [Journal.WrittenBy]. A check from before t may be stored after a revision that arrived later, so it reads ahead.
func (s *Stream) writtenBy(t time.Time) int64 {
	for j := s.Journal; (j.IsEmpty() || !j.checks[len(j.checks)-1].Answered.After(t)) && s.take(); {
	}
	return s.Journal.WrittenBy(t)
}

// settle reads the journal beyond a restore point, as far as [Journal.ChooseAuth] needs it: up to the first check after that point, and
// then until the users that this check saw are saved, which can take as long as a snapshot. It discards the revisions.
func (s *Stream) settle(last int64, l Limits) {
	j := s.Journal
	skip := func() bool { s.pending.Reset(); return s.take() }
	isAfter := func(c Check) bool {
		return !c.Denied && c.Revision >= last && (last == l.Revision || !c.Asked.Before(l.Time))
	}
	for !j.HasSnapshotAuth() && skip() {
	}
	for more := true; more; more = skip() {
		checks := j.timeline()
		if i := slices.IndexFunc(checks, isAfter); i >= 0 {
			for j.SavedAuthRevision(math.MaxUint64) < checks[i].Auth.Revision && skip() {
			}
			break
		}
	}
	s.confirm()
}

// revisionBytes reads the revisions of all segments as one file.
type revisionBytes struct{ *Stream }

func (s revisionBytes) Read(p []byte) (int, error) {
	for s.pending.Len() == 0 {
		if !s.take() {
			return 0, s.err
		}
	}
	return s.pending.Read(p)
}
