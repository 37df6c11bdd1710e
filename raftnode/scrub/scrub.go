// Package scrub reads all files of a member, slowly and again and again, in search of damage.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Damage in files that are never read goes unnoticed until that copy is needed, perhaps because another disk has failed. So it is
// looked for while everything in the files is still known elsewhere:
//
//   - The identity and the hard state are in memory, and are written anew from there.
//   - The log's entries above what the state file holds durably are in memory too. The member writes the log anew.
//   - A damaged state is rebuilt from a peer.
//
// A Scrubber reads on a lane of its own and changes nothing. What is damaged, the member mends.
package scrub

import (
	"math/rand/v2"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Host is the member whose files are read. Its answers come on the loop, and none comes after the member has stopped.
type Host interface {
	// MendIdentity and MendHardState look at a file, and write it anew if it is damaged.
	MendIdentity(done func(damage, err error))
	MendHardState(done func(damage, err error))
	// Log says how far the log reaches. While it is being repaired ok is false.
	Log(done func(x wal.Extent, ok bool))
	// LogDamaged has the log written anew. tried is called after the first attempt: gone says that what is damaged was
	// compacted meanwhile.
	LogDamaged(d LogDamage, tried func(gone bool))
	// State returns the state file, or nil while it is being rebuilt.
	State(done func(*backend.DB))
	// StateDamaged has the state rebuilt, unless another one has taken its place.
	StateDamaged(db *backend.DB, why error, done func(same bool))
	// Failed hears of damage that could not be mended.
	Failed(error)
}

// LogDamage is what is wrong with the log.
type LogDamage struct {
	What    string
	Serious bool   // entries would be missed at a start, or were lost though nothing missed them
	Segment uint64 // where it was found
}

// Config describes a Scrubber.
type Config struct {
	Clock  env.Clock
	FS     env.FS
	Lane   env.Lane // has no other user
	Rand   *rand.Rand
	Logger hclog.Logger
	// Rate is how many bytes a second are read; negative: only when asked.
	Rate int64
	// Interval is the time from the end of one pass to the beginning of the next, a twentieth more or less at random.
	Interval time.Duration

	LogDir string
	Log    wal.Config
}

// Stats says what was done since boot.
type Stats struct {
	Passes    uint64 // that left nothing out
	LastPass  int64  // when the last of them ended, in seconds of Unix time; 0: none did
	Bytes     uint64 // read
	PassBytes uint64 // of these, by the pass under way

	// What was found damaged, by where it was.
	Identity, HardState, Log, State uint64
	// Leftovers are unreadable parts of the log that nothing was missed for: a power cut leaves such, too.
	Leftovers uint64
}

// Repaired is how many files were written anew.
func (s *Stats) Repaired() uint64 { return s.Identity + s.HardState + s.Log }

const (
	// firstPass is within which time after a start the first pass begins, at random: members that start together must not
	// read together.
	firstPass = 10 * time.Minute
	// againAfter is the part of the interval after which a pass is repeated that left something out.
	againAfter = 24
	// A piece is read at a time, a quarter of a second's worth within bounds.
	minPiece, maxPiece = 4 << 10, 256 << 10
)

// Scrubber reads the files of one member. Its methods run on the member's loop.
type Scrubber struct {
	cfg     Config
	host    Host
	stats   Stats
	due     bool     // the next pass has its time
	pass    *pass    // under way, nil between two
	asked   []func() // who waits for a pass that has not begun
	stopped bool
}

// pass is one reading of all files.
type pass struct {
	paced   bool
	partial bool // something could not be looked at
	started time.Duration
	took    time.Duration // reading the last piece
	log     *wal.Scrub
	db      *backend.DB
	rows    *mvcc.Verifier
	done    []func()
}

// New returns a Scrubber that waits for Start.
func New(host Host, c Config) *Scrubber { return &Scrubber{cfg: c, host: host} }

// Start plans the first pass.
func (s *Scrubber) Start() {
	s.plan(time.Duration(s.cfg.Rand.Int64N(int64(min(s.cfg.Interval, firstPass)))))
}

// Stop begins nothing more.
func (s *Scrubber) Stop() { s.stopped = true }

// Stats says what was done since boot.
func (s *Scrubber) Stats() Stats { return s.stats }

// Now reads all files as fast as the disk does, and then calls done, on the loop, unless the member stops first. What
// is found is mended as if it had been found in time; Stats counts it.
func (s *Scrubber) Now(done func()) {
	s.asked = append(s.asked, done)
	if s.pass != nil {
		s.pass.paced = false // the one under way first
		return
	}
	s.begin(false)
}

// LogRenewed counts a log that was written anew.
func (s *Scrubber) LogRenewed(d LogDamage) {
	if d.Serious {
		s.stats.Log++
	} else {
		s.stats.Leftovers++
	}
}

// plan begins the next pass after d.
func (s *Scrubber) plan(d time.Duration) {
	if s.cfg.Rate < 0 {
		return
	}
	s.due = true
	s.cfg.Clock.After(d, func() {
		s.due = false
		s.begin(true)
	})
}

func (s *Scrubber) begin(paced bool) {
	if s.stopped || s.pass != nil {
		return
	}
	p := &pass{paced: paced && len(s.asked) == 0, started: s.cfg.Clock.Now(), done: s.asked}
	s.pass, s.asked = p, nil
	s.stats.PassBytes = 0
	s.identity(p)
}

func (s *Scrubber) end(p *pass) {
	s.pass = nil
	next := s.cfg.Interval
	if p.partial {
		next /= againAfter
	} else {
		s.stats.Passes++
		s.stats.LastPass = s.cfg.Clock.Wall().Unix()
		s.cfg.Logger.Info("scrubber pass completed", "bytes", s.stats.PassBytes, "elapsed", s.cfg.Clock.Now()-p.started)
	}
	s.stats.PassBytes = 0
	for _, done := range p.done {
		done()
	}
	if len(s.asked) > 0 {
		s.begin(false)
		return
	}
	if !s.due {
		s.plan(next - next/20 + time.Duration(s.cfg.Rand.Int64N(int64(next/10)+1)))
	}
}

// readPiece runs a job on the lane, and records its duration.
func (s *Scrubber) readPiece(p *pass, job func() error, done func(error)) {
	s.cfg.Lane.Do(func() error {
		start := s.cfg.Clock.Now()
		err := job()
		p.took = s.cfg.Clock.Now() - start
		return err
	}, done)
}

// read counts a piece, and continues after a pause. The pause is at least as long as the piece took, because a slow disk or scattered pages
// could otherwise keep the disk busy at any rate.
func (s *Scrubber) read(p *pass, bytes int64, next func(*pass)) {
	s.stats.Bytes += uint64(bytes)
	s.stats.PassBytes += uint64(bytes)
	if !p.paced {
		next(p)
		return
	}
	s.cfg.Clock.After(max(p.took, time.Duration(float64(bytes)/float64(s.cfg.Rate)*float64(time.Second))), func() {
		if !s.stopped {
			next(p)
		}
	})
}

func (s *Scrubber) piece() int64 { return min(max(s.cfg.Rate/4, minPiece), maxPiece) }

// leaveOut notes that a pass could not look at something.
func (s *Scrubber) leaveOut(p *pass, what string, err error) {
	p.partial = true
	s.cfg.Logger.Warn("scrubber skipped a file", "what", what, "error", err)
}
