package apply

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

const (
	// compactKeys bounds one slice of physical compaction, and with it how long an entry waits behind it: some tenths of a
	// millisecond, since most keys are in no cache of the processor.
	compactKeys = 100
	// compactBytes ends a slice of large rows early. The flush that deletes a row rewrites its neighbors in the file.
	compactBytes = 1 << 20
	// compactRatio is how much [Machine.CompactAfter] removes for each row and byte written. A put leaves at most two rows to remove: its
	// own, and the tombstone of its key.
	compactRatio = 2
	// compactRowBytes bounds the average size of the rows that a small write removes. Otherwise, after a history of large values, each small
	// write would cause hundreds of times its size in disk I/O.
	compactRowBytes = 4 << 10
)

// compaction forgets history before a revision. Readers see it at once; the revisions themselves go in slices, by
// [Machine.CompactStep], at each replica's own pace. Physical compaction is for the server to wait for.
func (m *Machine) compaction(req *pb.CompactionRequest, want bool) (Response, error) {
	waiting := m.Compactable()
	if err := m.kv.Compact(req.GetRevision()); err != nil {
		return Response{}, err
	}
	m.overtaken = waiting > 0
	m.history.compaction(req.GetRevision())
	resp := Response{Revision: m.kv.Revision()}
	if want {
		resp.Compaction = &pb.CompactionResponse{Header: &pb.ResponseHeader{Revision: resp.Revision}}
	}
	return resp, nil
}

// LimitRewrites sets how many bytes of pages a commit should dirty to delete compacted rows, where 0 means the maximum. The share of
// CompactAfter may exceed this limit, but not the maximum, once the removal is a whole compaction behind.
func (m *Machine) LimitRewrites(bytes int) { m.rewriteLimit = bytes }

func (m *Machine) postponed() int {
	rows, _ := m.kv.Postponed()
	return rows
}

// settleOwedRows takes the result of a commit. Slowing down writes does not help on a full disk, so nothing is owed then.
func (m *Machine) settleOwedRows(f *Flush) {
	left := min(max(f.limit.owedRows-f.Removal.Rows, 0), f.rows.Postponed())
	if f.ShortOfSpace {
		left = 0
	}
	m.owedRows += left - f.limit.owedRows
	m.overdue = left > 0
}

// CompactStep does a slice of physical compaction, to be made durable by the next flushes, and reports whether that was
// the last.
func (m *Machine) CompactStep() (done bool) {
	return m.removeWhile(func(rows, bytes uint64) bool {
		return rows < compactKeys && bytes < compactBytes
	})
}

// CompactAfter removes compacted rows in proportion to the writes that were just applied, by number and by size. The store therefore does not
// grow while compacted rows wait, whatever the write rate: the writes pay for the removal. A row that is larger than their share
// counts towards the share of the next writes.
func (m *Machine) CompactAfter(applied Operations) {
	wantRows, leastBytes := compactRatio*(applied.Puts+applied.Deletes), compactRatio*applied.PutBytes
	mostBytes := max(leastBytes, wantRows*compactRowBytes)
	before, rowsBefore, ahead := m.kv.CompactableBytes(), m.kv.Compactable(), m.removedAhead
	m.removeWhile(func(rows, bytes uint64) bool {
		if !m.overtaken && m.postponed() > 0 {
			return false
		}
		return ahead+bytes < leastBytes || rows < wantRows && ahead+bytes < mostBytes
	})
	if m.overtaken {
		m.owedRows += rowsBefore - m.kv.Compactable()
	}
	ahead += uint64(before - m.kv.CompactableBytes())
	m.removedAhead = ahead - min(ahead, mostBytes)
}

// removeWhile removes compacted rows as long as more, which is given the amount removed so far, returns true. It reports whether no row is left.
func (m *Machine) removeWhile(more func(rows, bytes uint64) bool) (done bool) {
	if m.err != nil {
		return true
	}
	before := m.kv.CompactableBytes()
	var rows, bytes uint64
	for !done && more(rows, bytes) {
		done = m.kv.CompactStep(1)
		rows, bytes = rows+1, uint64(before-m.kv.CompactableBytes())
	}
	m.removedBytes += int(bytes)
	return done
}

// Compactable is how many rows physical compaction has left to remove, including those that a commit has postponed.
func (m *Machine) Compactable() int { return m.kv.Compactable() + m.postponed() }

// CompactableBytes is the size of the rows that physical compaction has left to remove.
func (m *Machine) CompactableBytes() int64 {
	_, postponed := m.kv.Postponed()
	return m.kv.CompactableBytes() + postponed
}

func (h *history) compaction(revision int64) {
	h.buf = append(h.buf[:0], tagCompaction)
	h.u64(uint64(revision))
	h.write()
}
