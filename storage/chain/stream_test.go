package chain_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"testing"
	"testing/fstest"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// recording is a chain with one segment for each second. Its snapshot has revision 1.
type recording struct {
	chain.Chain
	segments []chain.Segment
	arrival  []int // the segment of each revision
	mark     chain.Check
}

// maxDelay is the number of segments by which a recording stores revisions, checks and users late.
const maxDelay = 4

func second(n int) time.Time { return noon.Add(time.Duration(n) * time.Second) }

// record makes up a source that changes keys and users, and a backup that stores each kind of record with a delay of its own.
func record(t *testing.T, rng *rand.Rand, seconds int) recording {
	r := recording{Chain: chain.New(noon, 1), segments: make([]chain.Segment, seconds+2*maxDelay), arrival: []int{0, 0}}
	add := func(to *[]byte, appendTo func([]byte) ([]byte, error)) {
		var err error
		*to, err = appendTo(*to)
		testkit.Must(t, err)
	}
	var revisionsAt, checksAt, usersAt int
	delay := func(at *int, now int) *chain.Segment {
		*at = max(*at, now+rng.IntN(maxDelay))
		return &r.segments[*at]
	}
	var users chain.Auth
	save := func(now int, snapshot int64) {
		previous := users
		users.Revision++
		users.Rows = []chain.AuthRow{{Name: []byte("ann"), Value: fmt.Append(nil, users.Revision)}}
		add(&delay(&usersAt, now).Journal, func(b []byte) ([]byte, error) { return chain.AppendAuth(b, second(now), previous, users, snapshot) })
	}
	save(0, 1)
	last := int64(1)
	for now := 1; now < seconds; now++ {
		for range rng.IntN(3) {
			last++
			written, segment := revision(last), delay(&revisionsAt, now)
			written.Time, r.arrival = second(revisionsAt), append(r.arrival, revisionsAt)
			add(&segment.Revisions, written.Append)
		}
		if rng.IntN(5) == 0 {
			save(now+1, 0)
		}
		asked := second(now).Add(200 * time.Millisecond)
		r.mark = chain.Check{Asked: asked, Answered: asked.Add(300 * time.Millisecond), Revision: last, Auth: users.AuthVersion}
		if now < seconds-1 { // only the manifest has the last check
			add(&delay(&checksAt, now).Journal, r.mark.Append)
		}
	}
	return r
}

// stream counts the segments that are taken. The segment with the index broken fails with the error why.
func (r recording) stream(broken int, why error) (s *chain.Stream, taken *int) {
	taken = new(int)
	return r.NewStream(r.mark, func() (chain.Segment, error) {
		switch *taken {
		case broken:
			return chain.Segment{}, why
		case len(r.segments):
			return chain.Segment{}, io.EOF
		}
		*taken++
		return r.segments[*taken-1], nil
	}), taken
}

// files returns the same chain as a plain one.
func (r recording) files(t *testing.T) fstest.MapFS {
	revisions, journal := []byte(chain.Magic), []byte(chain.JournalMagic)
	for _, s := range r.segments {
		revisions, journal = append(revisions, s.Revisions...), append(journal, s.Journal...)
	}
	journal, err := r.mark.Append(journal)
	testkit.Must(t, err)
	return fstest.MapFS{path.Join(r.Name, chain.RevsName(1)): {Data: revisions}, path.Join(r.Name, chain.JournalName(1)): {Data: journal}}
}

// restore reads a history up to the limits, and describes what a restore would contain and warn of.
func (r recording) restore(h *chain.History, j *chain.Journal, l chain.Limits) (string, error) {
	mark := chain.Mark{Revision: r.mark.Revision, Time: r.mark.Asked}
	part, last := h.Part(mark, l), int64(1)
	for {
		next, err := part.Read()
		if errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return "", err
		}
		last = next.Number()
	}
	users := j.ChooseAuth(last, l)
	return fmt.Sprintf("revision %d, next %d, users %+v, unsaved %+v, unordered %+v %t, later %t, confirmed %t", last, part.Left.Number(),
		users.Auth, users.Unsaved, users.Unordered, users.UnorderedIncluded, users.Later, j.Confirms(mark)), nil
}

// TestStreamRestoresAsFilesDo compares a stream, which is read only a little beyond the restore point, with the whole chain in files.
func TestStreamRestoresAsFilesDo(t *testing.T) {
	testkit.RunSeeds(t, testkit.Size(3, 10), func(t *testing.T, rng *rand.Rand) {
		const seconds = 60
		r := record(t, rng, seconds)
		files := r.files(t)
		journal, err := r.Journal(files)
		testkit.Must(t, err)
		needed := map[chain.Limits]int{{}: len(r.segments)}
		for n := int64(1); n <= r.mark.Revision; n++ {
			needed[chain.Limits{Revision: n}] = r.arrival[n]
		}
		for now := range seconds + maxDelay {
			at := second(now).Add(time.Duration(rng.IntN(1000)) * time.Millisecond)
			next := min(journal.WrittenBy(at)+1, r.mark.Revision) // a restore by time reads until it finds a later revision
			for next < r.mark.Revision && r.arrival[next] <= now {
				next++
			}
			if needed[chain.Limits{Time: at}] = max(now, r.arrival[next]); next == r.mark.Revision {
				needed[chain.Limits{Time: at}] = len(r.segments)
			}
		}
		for l, segments := range needed {
			s, taken := r.stream(-1, nil)
			got, err := r.restore(s.History(1), s.Journal, l)
			testkit.Must(t, err)
			// No segment has the check of the last second, so the stream looks for that check until the chain ends.
			if segments < seconds-1 && *taken > segments+2*maxDelay {
				t.Errorf("%+v: read %d segments for a restore point in segment %d", l, *taken, segments)
			}
			h, err := r.History(files, 1)
			testkit.Must(t, err)
			l.Written = journal.WrittenBy(l.Time)
			if want, err := r.restore(h, journal, l); got != want || err != nil {
				t.Fatalf("%+v:\nstream: %s\nfiles:  %s, %v", l, got, want, err)
			}
		}
	})
}

// TestStreamThatFails must not take a failed download for the end of the chain or of its journal.
func TestStreamThatFails(t *testing.T) {
	r, unreachable := record(t, testkit.Rand(t), 30), errors.New("unreachable")
	limits := []chain.Limits{{}}
	for n := range r.mark.Revision {
		limits = append(limits, chain.Limits{Revision: n + 1}, chain.Limits{Time: second(int(n))})
	}
	for _, l := range limits {
		s, needed := r.stream(-1, nil)
		_, err := r.restore(s.History(1), s.Journal, l)
		testkit.Must(t, err)
		for broken := range *needed {
			s, _ = r.stream(broken, unreachable)
			if got, err := r.restore(s.History(1), s.Journal, l); !errors.Is(err, unreachable) {
				t.Errorf("%+v without segment %d: %s, %v", l, broken, got, err)
			}
		}
	}
}
