package wal

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
)

// newestSegments are the ways in which a segment becomes the newest one. Each leaves a log that ends at index 120.
var newestSegments = map[string]func(*scripted){
	"start": func(s *scripted) { s.put("a", 2, 119, 1); s.put("b", 120, 120, 1); s.reopen(0) },
	"roll":  func(s *scripted) { s.put("a", 2, 60, 1); s.put("b", 61, 120, 1) },
	"renewal": func(s *scripted) {
		s.put("a", 2, 120, 1)
		must(s.t, s.log.Renew(Snapshot{Index: 119, Term: 1}, run(120, 120, 1)))
	},
}

func (s *scripted) expectUnknownEnd(segment string) {
	s.t.Helper()
	_, _, err := Open(s.fs, testDir, s.cfg, 0)
	if corrupt, ok := errors.AsType[*CorruptError](err); !ok || corrupt.Segment != segment {
		s.t.Fatalf("with %d bytes of %s: %v", len(s.fs.Peek(segment)), segment, err)
	}
	if left, err := Salvage(s.fs, testDir, s.cfg, 0); err != nil || left.Complete {
		s.t.Fatalf("with %d bytes of %s, the end of the log counts as known: %v", len(s.fs.Peek(segment)), segment, err)
	}
}

func TestMissingNewestSegment(t *testing.T) {
	for _, way := range []string{"start", "roll"} {
		s := newScripted(t)
		newestSegments[way](s)
		name := segmentName(testDir, s.log.number)
		must(t, s.fs.Remove(name))
		s.expectUnknownEnd(name)
		if in, err := Inspect(s.fs, testDir, s.cfg, 0, nil); err != nil || in.Corrupt == nil || len(in.Entries) < 59 {
			t.Errorf("%s: a recovery would lose readable entries: %s, %v", way, describe(in.Recovered), err)
		}
		must(t, Rebuild(s.fs, testDir, s.cfg, origin, run(2, 120, 1), 1))
		s.reopen(120)
	}
}

func TestTruncatedNewestSegment(t *testing.T) {
	for way, prepare := range newestSegments {
		t.Run(way, func(t *testing.T) {
			s := newScripted(t)
			prepare(s)
			s.put("c", 121, 122, 1)
			s.seal("seal")
			name, end := segmentName(testDir, s.log.number), s.log.off+frameHeaderSize
			content := s.fs.Peek(name)
			for size := int64(0); size < end; size += frameAlign / 2 {
				must(t, env.WriteFile(s.fs, name, content[:size]))
				s.expectUnknownEnd(name)
			}
			must(t, env.WriteFile(s.fs, name, content[:end]))
			_, got, err := Open(s.fs, testDir, s.cfg, 122)
			if err != nil || !got.IgnoredSynced || !strings.Contains(got.Ignored, "truncated") {
				t.Errorf("after the loss of unused space: %q, %v", got.Ignored, err)
			}
		})
	}
}

// An earlier build removes the marker, but may crash before that.
func TestOutdatedMarker(t *testing.T) {
	s := newScripted(t)
	old := s.log.marker
	newestSegments["renewal"](s)
	must(t, s.fs.Rename(s.log.marker.name(testDir), old.name(testDir)))
	s.reopen(120)
	must(t, s.fs.Remove(s.log.marker.name(testDir)))
	s.reopen(120)
}
