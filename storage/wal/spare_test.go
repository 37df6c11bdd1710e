package wal

import (
	"errors"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

// fill appends frames of ten entries until the log has rolled that many times.
func (s *scripted) fill(rolls uint64) {
	s.t.Helper()
	for end := s.log.number + rolls; s.log.number < end; {
		s.put("", s.log.terms.last+1, s.log.terms.last+10, 1)
	}
}

// reusing returns a log whose current segment is a reused one with one frame.
func reusing(t *testing.T) *scripted {
	t.Helper()
	s := newScripted(t)
	s.fill(2)
	must(t, s.log.Compact(s.log.terms.last))
	s.fill(1)
	if !s.log.reused {
		t.Fatal("the segment is not reused")
	}
	return s
}

func (s *scripted) spareFiles() []string {
	return slices.DeleteFunc(s.fs.PeekDir(testDir), func(name string) bool { return !strings.HasSuffix(name, spareSuffix) })
}

func TestSteadyLogCreatesNoFiles(t *testing.T) {
	s := reusing(t)
	s.fs.SetHook(func(op memfs.Op) error {
		if op.Kind == memfs.OpCreate {
			t.Errorf("%s", op)
		}
		return nil
	})
	for range 10 {
		must(t, s.log.Compact(s.log.terms.last))
		if s.log.WantsNext() {
			t.Error("the log wants a prepared file although it has a spare")
		}
		s.fill(1)
	}
}

func TestSparesAreBoundedAndRemoved(t *testing.T) {
	for name, remove := range map[string]func(*scripted){
		"on request": func(s *scripted) { must(s.t, s.log.RemoveSpares()) },
		"by a start": func(s *scripted) { s.reopen(0) },
		"by Renew":   func(s *scripted) { must(s.t, s.log.Renew(Snapshot{Index: s.log.terms.last, Term: 1}, nil)) },
		"by Rebuild": func(s *scripted) { must(s.t, Rebuild(s.fs, testDir, s.cfg, origin, nil, 0)) },
	} {
		t.Run(name, func(t *testing.T) {
			s := newScripted(t)
			s.fill(5)
			must(t, s.log.Compact(s.log.terms.last))
			if spares := s.spareFiles(); len(spares) != maxSpares {
				t.Fatalf("spares %v, want %d", spares, maxSpares)
			}
			remove(s)
			s.fs = s.fs.Durable()
			if spares := s.spareFiles(); len(spares) > 0 {
				t.Errorf("%v are left", spares)
			}
		})
	}
}

// A segment of an earlier process may have corruption that was harmless at the start.
func TestOnlyOwnSegmentsAreReused(t *testing.T) {
	s := newScripted(t)
	s.fill(2)
	s.reopen(0)
	must(t, s.log.Compact(s.log.terms.last))
	if spares := s.spareFiles(); len(spares) > 0 {
		t.Errorf("spares %v", spares)
	}
}

func TestUnusableSpare(t *testing.T) {
	for name, spoil := range map[string]func(*scripted) (entries uint64){
		"record is too large": func(*scripted) uint64 { return 500 },
		"file was removed": func(s *scripted) uint64 {
			must(s.t, s.fs.Remove(s.log.spares[len(s.log.spares)-1]))
			return 70
		},
		"no space to overwrite it": func(s *scripted) uint64 {
			s.fs.SetHook(func(op memfs.Op) error {
				if op.Kind == memfs.OpWrite && strings.HasSuffix(op.Name, spareSuffix) && len(s.log.spares) > 0 {
					return env.ErrNoSpace
				}
				return nil
			})
			return 70
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newScripted(t)
			s.fill(2)
			s.put("", s.log.terms.last+1, s.log.terms.last+20, 1)
			must(t, s.log.Compact(s.log.terms.last))
			number, last := s.log.number, s.log.terms.last+spoil(s)
			s.put("", s.log.terms.last+1, last, 1)
			if s.log.number != number+1 || s.log.reused {
				t.Errorf("segment %d, reused: %t; want a new file for segment %d", s.log.number, s.log.reused, number+1)
			}
			s.reopen(last)
		})
	}
}

// The old frames behind the end are neither a torn write nor entries, wherever in the segment the log ends.
func TestReusedSegmentEndsCleanly(t *testing.T) {
	s := reusing(t)
	for number := s.log.number; s.log.number == number; s.put("", s.log.terms.last+1, s.log.terms.last+1, 1) {
		for range 2 {
			in, err := Inspect(s.fs, testDir, s.cfg, 0, nil)
			must(t, err)
			if last := in.Base.Index + uint64(len(in.Entries)); in.Corrupt != nil || in.Torn != "" || in.Ignored != "" || last != s.log.terms.last {
				t.Fatalf("at offset %d: ends at %d, want %d; corrupt %v, torn %q, ignored %q", s.log.off, last, s.log.terms.last,
					in.Corrupt, in.Torn, in.Ignored)
			}
			must(t, s.log.Seal(0))
		}
	}
}

func TestDamageInReusedSegment(t *testing.T) {
	zero := func(s *scripted, name string) {
		at := s.at[name]
		s.fs.Rot(at.segment, at.start, int(at.end-at.start), func(p []byte) { clear(p) })
	}
	for _, tc := range []struct {
		name    string
		damage  func(*scripted)
		corrupt bool
	}{
		{"zeros before an intact frame", func(s *scripted) { zero(s, "a") }, true},
		{"zeros before a seal", func(s *scripted) { s.seal("seal"); zero(s, "b") }, true},
		{"zeros before an unreadable sector", func(s *scripted) { zero(s, "b"); s.fs.Spoil(s.at["b"].segment, s.log.size-1, 1) }, true},
		{"last header", func(s *scripted) { s.flipHeader("b") }, false},
		{"last payload", func(s *scripted) { s.flipPayload("b") }, false},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newScripted(t)
			s.cfg.SegmentBytes = 3 * blockBytes
			s.reopen(0)
			s.fill(1)
			must(t, s.log.Compact(s.log.terms.last))
			s.fill(1)
			last := s.log.terms.last
			s.put("a", last+1, last+3, 1)
			s.put("b", last+4, last+6, 1)
			if !s.log.reused {
				t.Fatal("the segment is not reused")
			}
			tc.damage(s)
			_, got, err := Open(s.fs, testDir, s.cfg, 0)
			if _, corrupt := errors.AsType[*CorruptError](err); corrupt != tc.corrupt || !corrupt && got.Torn == "" {
				t.Errorf("error %v, torn %q; want corrupt: %t, otherwise torn", err, got.Torn, tc.corrupt)
			}
		})
	}
}

// The old frames of a reused file are where they were written, so only the segment's number tells them from new ones.
func TestOldFramesFailTheirChecksums(t *testing.T) {
	s := reusing(t)
	content := s.fs.Peek(segmentName(testDir, s.log.number))
	old := 0
	for off := s.log.off; off+frameHeaderSize <= s.log.size; off += frameAlign {
		if frameMagic(le.Uint32(content[off:])) {
			old++
		}
		if h, ok := decodeFrameHeader(content[off:], s.log.crc.at(off)); ok {
			t.Errorf("%s at offset %d passes for a frame of this segment", h, off)
		}
	}
	if old == 0 {
		t.Error("the file has no old frames")
	}
}

// When all segments and the marker are lost, the numbers start again. A spare from before then has valid frames for one of them.
func TestRebuiltLogIgnoresOldSpares(t *testing.T) {
	s := newScripted(t)
	s.fill(2)
	must(t, s.log.Compact(s.log.terms.last))
	must(t, s.fs.Remove(segmentName(testDir, s.log.number)))
	must(t, s.fs.Remove(s.log.marker.name(testDir)))
	must(t, Rebuild(s.fs, testDir, s.cfg, origin, nil, 0))
	s.reopen(0)
	s.put("", 2, 60, 2)
	s.put("", 61, 100, 2)
	if s.log.number != 3 {
		t.Fatalf("segment %d, want the number of the newest spare", s.log.number)
	}
	if got := s.reopen(0); len(got.Entries) != 99 || got.Torn != "" {
		t.Errorf("%s, torn %q", describe(got), got.Torn)
	}
}

// interruptedFS lets another lane run between the opening of a segment and the reads.
type interruptedFS struct {
	env.FS
	afterOpen func()
}

func (f *interruptedFS) OpenDirect(name string) (env.File, error) {
	defer f.afterOpen()
	return f.FS.OpenDirect(name)
}

// A scrub has a segment open while the log compacts and reuses it. It must blame that segment, which its caller knows to be gone.
func TestScrubOfSegmentThatIsReused(t *testing.T) {
	for rolls := uint64(1); rolls <= 2; rolls++ { // overwrite the beginning of the file, or all of it
		s := newScripted(t)
		s.fill(1)
		must(t, s.log.Compact(s.log.terms.last))
		must(t, s.log.RemoveSpares())
		s.fill(1)
		victim := s.log.segments[0].number
		disk := &interruptedFS{FS: s.fs, afterOpen: func() {}}
		scrub := NewScrub(disk, testDir, s.cfg, s.log.Extent())
		_, _, err := scrub.Next(0) // the headers
		must(t, err)
		disk.afterOpen = func() {
			disk.afterOpen = func() {}
			must(t, s.log.Compact(s.log.terms.last))
			s.fill(rolls)
		}
		_, _, err = scrub.Next(math.MaxInt64)
		if _, ok := errors.AsType[*CorruptError](err); !ok || len(s.log.spares) > 0 || scrub.Reading != victim {
			t.Errorf("after %d rolls: reading segment %d, want %d: %v", rolls, scrub.Reading, victim, err)
		}
	}
}

// reusingStep is like step, but commits and compacts often, so that most segments are reused.
func (w *writer) reusingStep() error {
	if w.rng.IntN(3) > 0 {
		return w.append(w.entries(), w.rng.IntN(10) > 0)
	}
	if len(w.states) > 1 || w.rng.IntN(3) == 0 {
		return w.log.Seal(w.now().commit)
	}
	w.setCommit(w.now().last())
	w.states[0].compacted = w.now().last()
	return w.log.Compact(w.now().last())
}

// TestCrashImagesOfReusedSegments is TestCrashImages for a process that lives long enough to reuse its files many times.
func TestCrashImagesOfReusedSegments(t *testing.T) {
	images, reused := 0, 0
	eachSeed(t, 30, func(t *testing.T, seed uint64) {
		rng := newRand(seed)
		w, err := newWriter(memfs.New(seed, ""), testConfig, rng)
		must(t, err)
		w.fs.SetHook(func(op memfs.Op) error {
			for range imagesAt(op, rng) {
				images++
				if w.log.reused {
					reused++
				}
				found, err := fork(w, w.fs.CrashClone(rng, ""))
				if err == nil && found.torn != "" {
					err = leavings(found)
				}
				if err != nil {
					t.Errorf("before %s: %v", op, err)
				}
			}
			return nil
		})
		for i := 0; i < 100 && !t.Failed(); i++ {
			must(t, w.reusingStep())
		}
	})
	t.Logf("%d crash images, %d with a reused segment", images, reused)
	if !testkit.Replaying() && reused < images/3 {
		t.Errorf("only %d of %d images have a reused segment", reused, images)
	}
}

// reuseSegments writes until the log's current segment is a reused one, and drops all others.
func (w *writer) reuseSegments() error {
	for range 1000 {
		if err := w.append(w.entries(), true); err != nil {
			return err
		}
		w.setCommit(w.now().last())
		w.states[0].compacted = w.now().last()
		if err := w.log.Compact(w.now().last()); err != nil || w.log.reused {
			return err
		}
	}
	return errors.New("no segment was reused")
}

// An unreadable sector behind the end of the log may hide frames that follow a lost sector. So it is corruption whether the file is reused
// or zero-filled, and all entries before it can be salvaged.
func TestUnreadableSectorBehindTheEnd(t *testing.T) {
	for _, reused := range []bool{false, true} {
		s := newScripted(t)
		s.cfg.SegmentBytes = 3 * blockBytes
		s.reopen(0)
		s.fill(1)
		if reused {
			must(t, s.log.Compact(s.log.terms.last))
		}
		s.fill(1)
		must(t, s.log.Seal(s.log.terms.last))
		s.fs.Spoil(segmentName(testDir, s.log.number), s.log.size-1, 1)
		in, err := Inspect(s.fs, testDir, s.cfg, 0, nil)
		must(t, err)
		if last := in.Base.Index + uint64(len(in.Entries)); s.log.reused != reused || in.Corrupt == nil || last != s.log.terms.last {
			t.Errorf("reused: %t, want %t; corrupt: %v; entries up to %d, want %d", s.log.reused, reused, in.Corrupt, last, s.log.terms.last)
		}
	}
}
