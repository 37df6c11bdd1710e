package sim

import (
	"encoding/binary"
	"hash/crc32"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// syncedState is what a power loss would leave of a node's hard state and WAL. It parses the files without the product's code, and reads
// each frame once, so it is cheap enough for every message. The comment of package wal has the formats.
type syncedState struct {
	term, vote uint64
	last       entryID // identifies the whole log, by the Log Matching property

	fs      *memfs.FS
	ops     int    // of fs at the last update
	segment string // the newest one
	seed    uint32 // of its checksums
	next    int64  // the offset of its first unread frame
	buffer  []byte
}

// synced returns the current durable state of a node.
func (c *checker) synced(n *node) *syncedState {
	s := c.disks[n]
	if s == nil || s.fs != n.fs {
		s = &syncedState{fs: n.fs, ops: -1}
		c.disks[n] = s
	}
	if ops := n.fs.Ops(); ops != s.ops {
		s.ops = ops
		s.readHardState()
		s.readLog(n)
	}
	return s
}

// walCorrupted reports whether an injected fault hides what the running process has synced to its WAL.
func (n *node) walCorrupted() bool { return n.lying || n.rottenLog != nil }

// read returns a part of a file, which is valid until the next call, or nil if the file is too short.
func (s *syncedState) read(f memfs.DurableFile, off, length int64) []byte {
	s.buffer = slices.Grow(s.buffer[:0], int(length))[:length]
	if !f.Read(s.buffer, off) {
		return nil
	}
	return s.buffer
}

func (s *syncedState) readHardState() {
	_, f := s.fs.LastDurable(".", "hardstate")
	le, newest := binary.LittleEndian, uint64(0)
	s.term, s.vote = 0, 0
	for _, off := range [...]int64{0, 4096} {
		if b := s.read(f, off, 44); intactPromise(b, 0) && le.Uint64(b[8:]) > newest {
			newest, s.term, s.vote = le.Uint64(b[8:]), le.Uint64(b[16:]), le.Uint64(b[24:])
		}
	}
}

func (s *syncedState) readLog(n *node) {
	name, f := s.fs.LastDurable("wal", ".log")
	if name != s.segment {
		le := binary.LittleEndian
		header, identity := s.read(f, 0, 88), s.fs.Peek("identity")
		number, err := strconv.ParseUint(strings.TrimSuffix(name, ".log"), 16, 64)
		if header == nil || len(identity) < 40 || err != nil {
			s.segment, s.last = "", entryID{}
			return
		}
		uuid := [16]byte(identity[24:40])
		if n.raft != nil {
			uuid = n.raft.Incarnation() // an injected fault may have corrupted the file since the start
		}
		s.segment, s.last = name, entryID{le.Uint64(header[40:]), le.Uint64(header[48:])}
		s.seed = crc32.Checksum(le.AppendUint64(uuid[:], number), castagnoli)
		s.next = (87 + int64(le.Uint32(header[84:])) + sectorBytes - 1) / sectorBytes * sectorBytes
	}
	for s.readFrame(f) || s.skipRot(n, f) {
	}
}

// skipRot advances over the first intact frame after injected corruption. A member that does not need the corrupt frame starts without a
// repair, and on a full disk also without a new segment.
func (s *syncedState) skipRot(n *node, f memfs.DurableFile) bool {
	rot, stuckAt := n.lastRot, s.next
	if rot.name != "wal/"+s.segment || rot.off < stuckAt {
		return false
	}
	for s.next = rot.off + 1; s.read(f, s.next, frameHeaderBytes) != nil; s.next++ {
		if s.readFrame(f) {
			return true
		}
	}
	s.next = stuckAt
	return false
}

// readFrame advances over the next frame if it is intact.
func (s *syncedState) readFrame(f memfs.DurableFile) bool {
	le := binary.LittleEndian
	header := s.read(f, s.next, frameHeaderBytes)
	if header == nil || string(header[:3]) != "QKV" {
		return false
	}
	seed := crc32.Update(s.seed, castagnoli, le.AppendUint64(nil, uint64(s.next)))
	if crc32.Update(seed, castagnoli, header[:52]) != le.Uint32(header[52:]) {
		return false
	}
	frame, reset, sum := frameAt(header, 0), header[3] == 'r', le.Uint32(header[44:])
	last := entryID{frame.first - 1, le.Uint64(header[24:])}
	payload := s.read(f, s.next+frameHeaderBytes, frame.payload)
	if crc32.Update(seed, castagnoli, payload) != sum {
		return false
	}
	if reset { // skip the ConfState
		payload = payload[3+max(1, le.Uint32(payload)):]
	}
	for ; len(payload) > 0; payload = payload[24+le.Uint32(payload[20:]):] {
		last = entryID{le.Uint64(payload), le.Uint64(payload[8:])}
	}
	s.last, s.next = last, s.next+frame.end()
	return true
}
