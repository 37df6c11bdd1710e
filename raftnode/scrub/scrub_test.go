package scrub

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// member is a Host whose log and state are being made anew. It is the clock, and the lane, too.
type member struct {
	now     time.Duration
	planned []time.Duration
	files   *memfs.FS
	id      wal.Identity
	failure error
}

func (m *member) Now() time.Duration { return m.now }
func (m *member) Wall() time.Time    { return time.Unix(1000, 0) }
func (m *member) After(d time.Duration, _ func()) func() {
	m.planned = append(m.planned, d)
	return func() {}
}
func (m *member) Do(work func() error, done func(error))           { done(work()) }
func (m *member) MendIdentity(done func(damage, err error))        { done(wal.MendIdentity(m.files, m.id)) }
func (m *member) MendHardState(done func(damage, err error))       { done(nil, nil) }
func (m *member) Log(done func(wal.Extent, bool))                  { done(wal.Extent{}, false) }
func (m *member) LogDamaged(LogDamage, func(bool))                 {}
func (m *member) State(done func(*backend.DB))                     { done(nil) }
func (m *member) StateDamaged(*backend.DB, error, func(same bool)) {}
func (m *member) Failed(err error)                                 { m.failure = err }

// A pass that could not look at everything mends what it can, does not count, and is repeated soon.
func TestPartialPass(t *testing.T) {
	files, id := memfs.New(1, t.TempDir()), wal.Identity{ClusterID: 1, MemberID: 2}
	m := &member{files: files, id: id}
	if err := wal.CreateIdentity(files, id); err != nil {
		t.Fatal(err)
	}
	files.Rot(datadir.Identity, 20, 1, func(p []byte) { p[0] ^= 1 })
	s := New(m, Config{
		Clock: m, FS: files, Lane: m, Rand: rand.New(rand.NewPCG(1, 1)), Logger: hclog.NewNullLogger(),
		Rate: 1 << 20, Interval: 24 * time.Hour,
	})
	ended := false
	s.Now(func() { ended = true })
	if got := s.Stats(); !ended || got.Passes != 0 || got.Identity != 1 || got.Repaired() != 1 {
		t.Errorf("ended %t, %+v", ended, got)
	}
	if _, err := wal.LoadIdentity(files); err != nil || m.failure != nil {
		t.Errorf("not mended: %v, %v", err, m.failure)
	}
	if len(m.planned) != 1 || m.planned[0] < 57*time.Minute || m.planned[0] > 63*time.Minute {
		t.Errorf("the next pass is planned after %v", m.planned)
	}
}

func TestScrubberLeavesHalfOfASlowDisk(t *testing.T) {
	for took, want := range map[time.Duration]time.Duration{time.Millisecond: time.Second / 4, time.Second: time.Second} {
		m, p := new(member), &pass{paced: true}
		s := New(m, Config{Clock: m, Lane: m, Rate: 4 * maxPiece})
		s.readPiece(p, func() error { m.now += took; return nil }, func(error) { s.read(p, maxPiece, nil) })
		if len(m.planned) != 1 || m.planned[0] != want {
			t.Errorf("a piece that took %v is followed by pauses of %v, want %v", took, m.planned, want)
		}
	}
}
