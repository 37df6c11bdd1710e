package apply

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Tags of the records that make up one entry's part of the history. Never change one.
const (
	tagCommand    = 'c'
	tagPut        = 'p'
	tagDelete     = 'd'
	tagCompaction = 'k'
	tagMember     = 'm'
	tagOutcome    = 'o'
	tagGrant      = 'g'
	tagRevoke     = 'r'
	tagAlarm      = 'a'
	tagReport     = 'h'
	tagLevel      = 'l'
	tagSeat       = 's'
	tagRemoved    = 'x'
	tagSettled    = 'e'
	tagUsers      = 'u'
	tagTokenKey   = 't'
)

// history is the hash of everything that was ever applied: each entry's sum starts with the one before. Two replicas
// with the same index and different sums have diverged, and no later entry can hide it. The sum does not depend on
// flushes, on physical compaction, or on which member proposed a command.
type history struct {
	sum    uint64
	digest xxhash.Digest
	buf    []byte
}

func (h *history) begin(index, term uint64) {
	h.digest.Reset()
	h.buf = h.buf[:0]
	h.u64(h.sum, index, term)
	h.write()
}

func (h *history) end() { h.sum = h.digest.Sum64() }

func (h *history) command(id RequestID) {
	h.buf = append(h.buf[:0], tagCommand)
	h.u64(id.Member, id.Epoch, id.Counter)
	h.write()
}

// outcome closes a command: its error and the revision it was answered with.
func (h *history) outcome(code uint8, revision int64) {
	h.buf = append(h.buf[:0], tagOutcome, code)
	h.u64(uint64(revision))
	h.write()
}

func (h *history) change(e *mvcc.Event) {
	kv := e.KV
	if e.Delete {
		h.buf = append(h.buf[:0], tagDelete)
		h.u64(uint64(e.Rev.Main), uint64(e.Rev.Sub))
		h.write()
		h.bytes(kv.Key)
		return
	}
	h.buf = append(h.buf[:0], tagPut)
	h.u64(uint64(e.Rev.Main), uint64(e.Rev.Sub), uint64(kv.CreateRevision), uint64(kv.Version), uint64(kv.Lease))
	h.write()
	h.bytes(kv.Key)
	h.bytes(kv.Value)
}

// bytes writes b behind its length, so that no two sequences of fields look alike.
func (h *history) bytes(b []byte) {
	h.buf = h.buf[:0]
	h.u64(uint64(len(b)))
	h.write()
	h.digest.Write(b)
}

func (h *history) u64(values ...uint64) {
	for _, v := range values {
		h.buf = binary.LittleEndian.AppendUint64(h.buf, v)
	}
}

func (h *history) write() { h.digest.Write(h.buf) }
