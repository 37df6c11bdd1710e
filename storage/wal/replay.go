package wal

import (
	"fmt"

	"go.etcd.io/raft/v3/raftpb"
)

// replay rebuilds the Raft log from what a scanner finds in the segments, oldest first, and decides whether entries are lost. Open,
// Inspect, Salvage and Scrub all use it, so they classify damage alike. It does no I/O.
//
// Each event has one method in this file. The table gives the next [state] for each current one:
//
//	event                                        intact          possiblyTorn       provenCorrupt
//	-------------------------------------------  --------------  -----------------  -------------
//	onSegment     the log has the stated end     intact (1)      intact             intact
//	              it does not                    LOSS            provenCorrupt      provenCorrupt
//	onBadSegment                                 LOSS            LOSS               LOSS
//	onHeader      the frame attaches             intact          possiblyTorn       provenCorrupt
//	              it does not                    LOSS            LOSS               LOSS
//	onBadHeader                                  possiblyTorn*   possiblyTorn*      provenCorrupt
//	onPayload                                    intact          intact             intact
//	onBadPayload                                 possiblyTorn*   provenCorrupt (2)  provenCorrupt
//	onBadCopy                                    intact          -                  -
//	onEnd         the log has the applied index  success         torn write         LOSS
//	              it does not                    LOSS            LOSS               LOSS
//
//	LOSS  The result is a *CorruptError. Only Salvage continues.
//	*     provenCorrupt if the new damage has its own proof.
//	(1)   LOSS unless the log ends exactly there, with the stated frame.
//	(2)   possiblyTorn* if the pending damage may be only a torn seal.
//
// Two invariants protect acknowledged entries:
//
// R1: the log changes only through a valid frame that attaches, or a valid segment header whose stated end it has. By the Log
// Matching property it is then the log that the writer had, so pending damage has lost nothing.
//
// R2: proven corruption is cleared only by such a frame or header, or if it is in a redundant boot copy. Otherwise it ends in LOSS.
type replay struct {
	log       replayLog
	integrity integrity

	// The position in the WAL.
	segment  *segment
	previous string // the name of the segment before it; "" in the oldest
	seq      uint64 // of the last valid frame header, or of the last frame before the segment
	chain    uint32 // the checksum that the next frame header must refer to

	// For Open.
	segments  []segmentInfo
	originals []string // segments with the original of a damaged boot copy, which may never have been synced (W4)

	// For reports about damage that lost nothing.
	ignored       string // describes the first such damage
	ignoredSynced bool   // some of it was in synced entries, so the disk is at fault and not a crash

	// For Salvage.
	salvaged   *Remains // nil if the replay stops at the first loss
	lostFrames lostFrames
	statedEnd  statedEnd
}

func newReplay() *replay {
	return &replay{log: replayLog{terms: newTerms(0, 0)}, segment: new(segment)}
}

// onSegment handles a valid segment header, which states where the log ended when the segment was created.
func (r *replay) onSegment(seg *segment) error {
	h := &seg.header
	r.previous, r.segment = r.segment.name, seg
	r.segments = append(r.segments, segmentInfo{number: h.number})
	r.lostFrames.truncate(h.lastIndex) // a boot has discarded what came after it
	r.statedEnd.final = false

	switch has := r.log.has(h.lastIndex, h.lastTerm); {
	case len(r.segments) == 1: // the oldest segment defines where the log starts
		r.log.snap = h.snap
		r.log.startAfter(r.log.position(h.lastIndex, h.lastTerm))
	case r.integrity.state == intact:
		if has && r.log.lastIndex() == h.lastIndex && r.chain == h.chain {
			break
		}
		r.addMismatch(0, fmt.Sprintf("its header continues a log that ends at index %d, term %d, frame %d; the one before it ends "+
			"at index %d, term %d, frame %d", h.lastIndex, h.lastTerm, h.lastSeq, r.log.lastIndex(), r.log.lastTerm(), r.seq))
		if err := r.loseUpTo(h.lastIndex, h.lastTerm); err != nil {
			return err
		}
	case has: // an earlier boot found the same damage, and ended the log before it
		r.ignoreDamage(false)
		r.log.truncate(h.lastIndex, h.lastTerm)
	default: // not yet a loss, because the boot copy may follow and restore the missing entries
		r.integrity.prove(fmt.Sprintf("the header of segment %s was written only after this part was synced, "+
			"and shows that the log continued to index %d, term %d", seg.name, h.lastIndex, h.lastTerm))
		r.integrity.damage.last = max(r.integrity.damage.last, h.lastIndex)
		r.statedEnd = statedEnd{index: h.lastIndex, term: h.lastTerm, final: h.bootCopy || h.born == seg.start}
	}
	r.seq, r.chain = h.lastSeq, h.crc
	return nil
}

// onBadSegment handles a segment that is missing or has no valid header. No crash leaves one (W3, W5). last is the end of the log
// that the next segment states, or 0 if that is unknown.
func (r *replay) onBadSegment(l *link, oldest bool, last uint64) error {
	r.addDamage(damage{segment: l.name, what: l.broken, unknownFrames: true})
	r.integrity.prove("a segment's header is synced before the file is renamed")
	var first uint64
	if !oldest {
		first = r.integrity.damage.firstAffected(r.log.commit())
	}
	if last > 0 {
		first = min(first, last)
	}
	loss := r.integrity.loss(first, last)
	if r.salvaged == nil {
		return loss
	}
	r.salvaged.recordLoss(loss, &r.log)
	r.statedEnd.final = false
	if oldest {
		r.integrity.clear() // the log starts with the next segment
	}
	return nil
}

// onHeader handles a valid frame header. A frame that attaches leaves the state as it is until its payload has been checked.
func (r *replay) onHeader(h frameHeader, offset int64) error {
	r.lostFrames.confirm(h)
	if !r.segment.isBootCopy(h) {
		r.statedEnd.final = false // the log went on
	}
	if !r.log.attaches(h) {
		if r.integrity.state == intact {
			r.addMismatch(offset, fmt.Sprintf("%s at offset %d follows a log that ends at index %d, term %d", h, offset,
				r.log.lastIndex(), r.log.lastTerm()))
		}
		r.integrity.prove(writtenAfterSync(h, offset))
		if err := r.loseUpTo(h.first-1, h.prevTerm); err != nil {
			return err
		}
	}
	r.seq, r.chain = h.seq, h.crc
	return nil
}

// onBadHeader handles the bytes from where a frame should start to the next valid frame header, or to the end of the segment.
func (r *replay) onBadHeader(d damage) { r.addDamage(d) }

// onPayload handles the valid payload of the frame that onHeader has accepted.
func (r *replay) onPayload(h frameHeader, entries []*raftpb.Entry, conf *raftpb.ConfState) {
	bootCopy := r.segment.isBootCopy(h)
	if r.integrity.state != intact {
		// Any frame shows that the frames before it were synced (W1), except a boot copy: its original may not have been.
		r.ignoreDamage(!bootCopy)
	}
	r.log.apply(h, entries, conf)
	if h.kind == kindReset {
		for i := range r.segments {
			r.segments[i].last = 0 // compaction need not keep their entries
		}
	}
	if h.content() {
		current := &r.segments[len(r.segments)-1]
		current.last = max(current.last, r.log.lastIndex())
		r.segment.added = r.segment.added || !bootCopy
	}
}

// onBadPayload handles an invalid payload d of the frame that onHeader has accepted. crc starts the checksums of the frame.
//
// The header proves that pending damage was synced (W1), and without its payload the frame cannot replace what that damage held.
// The exception is damage in which no frame was recognized. Seal does not sync by itself, so one crash can tear a seal and the frame
// after it. Since the frame attaches, the log is valid up to its start.
func (r *replay) onBadPayload(h frameHeader, d damage, crc segmentCRC) {
	if r.integrity.state == possiblyTorn && r.integrity.damage.first == 0 {
		r.ignoreDamage(false)
	}
	r.integrity.prove(writtenAfterSync(h, d.offset))
	r.addDamage(d)
	r.lostFrames.add(h, crc)
}

// hasOriginal reports whether offset is in a boot copy whose original has been replayed. Damage there goes to onBadCopy.
func (r *replay) hasOriginal(offset int64) bool {
	h := &r.segment.header
	return h.bootCopy && offset < h.born &&
		r.integrity.state == intact && r.log.lastIndex() == h.lastIndex && r.log.lastTerm() == h.lastTerm
}

// onBadCopy handles damage to a boot copy whose original has been replayed. Nothing is lost, but the original may be only in the
// page cache, so Open must sync it (W4).
func (r *replay) onBadCopy(d damage) {
	r.addDamage(d)
	r.ignoreDamage(true)
	if r.previous != "" { // otherwise the original was compacted, and the state has its entries
		r.originals = append(r.originals, r.previous)
	}
}

// onLostSpace handles the loss of preallocated space after the last frame. It changes no state, but no crash causes it.
func (r *replay) onLostSpace(d damage) { r.ignored, r.ignoredSynced = d.String(), true }

// onEnd handles the end of the WAL, and describes the torn write if there is one. The log must reach the applied index (W2).
func (r *replay) onEnd(applied uint64) (torn string, loss *CorruptError) {
	if last := r.log.lastIndex(); applied > last {
		r.proveIncomplete(fmt.Sprintf("the log ends at index %d", last),
			fmt.Sprintf("the state has applied index %d, which was synced before", applied))
	}
	d := &r.integrity.damage
	switch r.integrity.state {
	case intact:
		return "", nil
	case possiblyTorn:
		return d.String(), nil
	default:
		first, last := d.firstAffected(r.log.commit()), d.last
		if last > 0 {
			last = max(last, applied, first)
		}
		return "", r.integrity.loss(first, last)
	}
}

// proveIncomplete records evidence from outside the WAL that it went on after the last valid frame. If no damage is pending, frames
// have vanished without a trace, and what describes the end that was found.
func (r *replay) proveIncomplete(what, proof string) {
	if r.integrity.state == intact {
		r.addDamage(damage{segment: r.segment.name, what: what, unknownFrames: true})
	}
	r.integrity.prove(proof)
}

// writtenAfterSync is the proof that a valid frame header gives for everything before it (W1).
func writtenAfterSync(h frameHeader, offset int64) string {
	return fmt.Sprintf("%s at offset %d was written only after this part was synced", h, offset)
}

func (r *replay) addDamage(d damage) {
	if d.unknownFrames {
		r.lostFrames.reset()
	}
	r.integrity.add(d)
}

// addMismatch records that a valid header contradicts an intact log, which no crash can cause.
func (r *replay) addMismatch(offset int64, what string) {
	r.addDamage(damage{
		segment: r.segment.name, offset: offset, what: what, ownProof: "both have the right checksums", unknownFrames: true,
	})
}

// ignoreDamage clears pending damage that lost nothing. synced is set if the caller knows that the damaged part was synced.
func (r *replay) ignoreDamage(synced bool) {
	d := &r.integrity.damage
	if r.ignored == "" {
		r.ignored = d.String()
	}
	if d.first > 0 && (synced || d.ownProof != "") {
		r.ignoredSynced = true
	}
	r.integrity.clear()
}

// loseUpTo returns the error for proven corruption, once a valid header shows that the log had the entry (index, term), which it now
// lacks. In a salvage it returns nil instead, and the replay continues after that entry.
func (r *replay) loseUpTo(index, term uint64) error {
	// Committed entries are never overwritten. If the term has not changed, no entry was: a term has one leader, which only appends.
	safe := r.log.commit()
	if term == r.log.lastTerm() {
		safe = r.log.lastIndex()
	}
	loss := r.integrity.loss(min(r.integrity.damage.firstAffected(safe), index), index)
	if r.salvaged == nil {
		return loss
	}
	r.skipGap(loss, index, term)
	return nil
}

// skipGap records a loss for Salvage, and restarts the log after an entry of which only index and term are known.
func (r *replay) skipGap(loss *CorruptError, index, term uint64) {
	r.salvaged.recordLoss(loss, &r.log)
	base := Snapshot{Index: index, Term: term}
	if term == r.log.snap.Term {
		base = r.log.position(index, term)
	}
	r.log.startAfter(base)
	r.statedEnd.final = false
	r.integrity.clear()
}
