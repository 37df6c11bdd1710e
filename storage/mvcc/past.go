package mvcc

import (
	"iter"
	"math"
	"slices"
	"sort"

	"github.com/quorumkv/quorumkv/internal/invariant"
)

// pastRow is a row that a compaction will remove: one that was superseded, or a deletion.
type pastRow struct {
	row
	// at is the lowest compact revision that nobody needs the row for: the revision that superseded it or, for a
	// tombstone, the one after its own.
	at int64
	// atSub is the sub revision of the put or deletion that superseded the row.
	atSub uint32
	// older is how many rows of the list before this one the pair is that the key had before, and far the same for an older one, which
	// makes the way to the oldest short; 0 if there is none.
	older, far uint32
	depth      uint32 // how many older ones there were
}

const pastChunkRows = 1024

type pastChunk struct {
	rows   [pastChunkRows]pastRow
	before int64 // size of all rows before these
}

// past lists rows in the order in which compactions will want them, because at never falls from one to the next. A compaction therefore
// costs what it removes, not what the store holds. The pairs of a key are linked, the newest first; where a pair was not followed by another
// one, the key was deleted.
//
// A copy stays as it is while the original goes on. Rows have no pointers, for the sake of the garbage collector.
type past struct {
	chunks  []*pastChunk
	dropped int64 // chunks that were taken as a whole, and are not in chunks
	// taken and pushed are how many rows were taken, from the start of the list, and how many there ever were. The others have the
	// numbers taken+1 to pushed.
	taken, pushed int64
	// takenBytes and pushedBytes are their sizes.
	takenBytes, pushedBytes int64
	// deleted are the keys of the deletions that were not taken.
	deleted []string
}

// get returns a row, or nil if it was taken.
func (p *past) get(number int64) *pastRow {
	if number <= p.taken {
		return nil
	}
	return p.place(number - 1)
}

func (p *past) place(i int64) *pastRow {
	return &p.chunks[i/pastChunkRows-p.dropped].rows[i%pastChunkRows]
}

// push adds a row, and returns its number. previous is that of the pair before, or 0.
func (p *past) push(at Revision, w row, previous int64) (number int64) {
	if p.pushed/pastChunkRows-p.dropped == int64(len(p.chunks)) {
		p.chunks = append(p.chunks, &pastChunk{before: p.pushedBytes})
	}
	r := p.place(p.pushed)
	p.pushed++
	p.pushedBytes += int64(w.bytes())
	*r = pastRow{row: w, at: at.Main, atSub: uint32(at.Sub)}
	if older := p.get(previous); older != nil {
		if p.pushed-previous > math.MaxUint32 { // asked here, as in newRow
			invariant.Check(false, "%d rows wait for a compaction", p.pushed-p.taken)
		}
		r.depth = older.depth + 1
		r.older = uint32(p.pushed - previous)
		r.far = uint32(p.pushed - p.farFor(previous, older))
	}
	return p.pushed
}

// pushDeleted adds a deletion.
func (p *past) pushDeleted(at int64, d deletedKey) {
	p.push(Revision{Main: at}, d.row, 0)
	p.deleted = append(p.deleted, d.key)
}

// shareDeleted replaces the keys of the last count deletions with equal strings, which come in the same order.
func (p *past) shareDeleted(count int, keys iter.Seq[string]) {
	rest := p.deleted[len(p.deleted)-count:]
	for key := range keys {
		if len(rest) > 0 && rest[0] == key {
			rest[0], rest = key, rest[1:]
		}
	}
}

// farFor returns what a row has as far whose previous pair is given. Ways of equal length are made one, so that the number of steps to any row
// grows as slowly as the number of digits of the distance.
func (p *past) farFor(previous int64, was *pastRow) int64 {
	if second := previous - int64(was.far); was.far > 0 && p.get(second) != nil {
		far := p.get(second)
		if third := second - int64(far.far); far.far > 0 && p.get(third) != nil && was.depth-far.depth == far.depth-p.get(third).depth {
			return third
		}
	}
	return previous
}

// find returns the newest pair up to a position and the pair after it, beginning with a number. A missing pair is nil.
func (p *past) find(number int64, upTo Revision) (r, newer *pastRow) {
	for ; ; newer = r {
		if r = p.get(number); r == nil || !r.after(upTo) {
			return r, newer
		}
		step := r.older
		if far := p.get(number - int64(r.far)); far != nil && far.after(upTo) {
			step = r.far
		}
		if step == 0 {
			return nil, r
		}
		number -= int64(step)
	}
}

// hasUpTo reports whether a compaction at rev has anything to remove.
func (p *past) hasUpTo(rev int64) bool { return p.taken < p.pushed && p.place(p.taken).at <= rev }

// take takes the oldest row, with its key if it is a deletion.
func (p *past) take() (w row, key string) {
	w = p.place(p.taken).row
	p.taken++
	p.takenBytes += int64(w.bytes())
	if p.taken%pastChunkRows == 0 {
		p.chunks = slices.Clone(p.chunks[1:]) // copies have the old one
		p.dropped++
	}
	if w.tombstone() {
		key, p.deleted[0] = p.deleted[0], ""
		p.deleted = p.deleted[1:]
	}
	return w, key
}

// bytesAt is the size of all rows, taken and waiting, that a compaction at rev removes.
func (p *past) bytesAt(rev int64) int64 {
	n := p.upTo(rev)
	if n == p.taken {
		return p.takenBytes
	}
	chunk := p.chunks[(n-1)/pastChunkRows-p.dropped]
	size := chunk.before
	for i := range (n-1)%pastChunkRows + 1 {
		size += int64(chunk.rows[i].bytes())
	}
	return size
}

// waitingAt is the number of rows that wait for a compaction at rev.
func (p *past) waitingAt(rev int64) int { return int(p.upTo(rev) - p.taken) }

// upTo returns how many rows, taken and waiting, a compaction at rev removes.
func (p *past) upTo(rev int64) int64 {
	return p.taken + int64(sort.Search(int(p.pushed-p.taken), func(i int) bool { return p.place(p.taken+int64(i)).at > rev }))
}
