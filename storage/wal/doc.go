// Package wal stores what a member must make durable before it sends a message: its identity, its hard state, and the Raft log, which
// is a directory of segments. After a crash, recovery distinguishes a torn write, which was never acknowledged and is discarded, from
// corruption of synced entries, which is an error.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// # Invariants
//
// W1: a frame with content is synced before the next frame is written. So at any moment at most one frame with content,
// the last, can be torn. A damaged frame with a valid frame after it was synced once: it is corrupt.
//
// W2: the state's applied index never passes the log's end. A log that ends before it has lost entries.
//
// W3: a segment's file gets its name only after its header and first frame are synced, and nothing else is written
// before the name is durable. So a named segment always has a valid header, and damage to its first bytes (Born) is
// corruption.
//
// W4: every boot starts a new segment, whose first frame is a copy of the last frame with content: the boot copy. So nothing is
// appended after a torn tail, and a tail that a failed sync left only in the page cache becomes durable. A segment that holds only
// a boot copy is replaced by the next boot's, and the others are truncated after their last frame, so a restart keeps no
// preallocated space. If the copy is damaged later, the next boot rewrites the original and syncs it. A boot on a full disk does
// that too, and postpones its segment until the first write.
//
// W5: segments are removed oldest first, each removal durable before the next. So those that exist form one chain.
//
// W6: a file is reused only by the process that compacted it, after its old name is durably gone, and under a higher
// number. So its old frames fail their checksums.
//
// W7: the empty file wal/newest-<number>-<size>.tmp names a segment only after that segment's name and size are durable. A segment is
// truncated only after that name has durably got the new size, and the newest is never removed. So a log without that segment or a later
// one, or with a shorter file, is corrupt.
//
// # Recovery
//
// A scanner (scan.go) reads the segments in order, and reports valid and damaged parts to a replay (replay.go). The replay rebuilds
// the log (replaylog.go), and is in one of three states (integrity.go): intact, possibly torn or proven corrupt. Two questions
// determine the state after damage.
//
// Was the damaged part synced? Any of these proves it: a valid frame header after it (W1); the next segment's header (W3); its
// position in a segment's first Born bytes (W3); the applied index (W2); a truncated file (W7); a read error. Without
// proof it is a torn write, and the log ends before it. One case is undecidable: damage to the last synced frame looks like a torn
// write until a seal or another frame follows it. A seal is written at the first tick after 50 ms without writes.
//
// Are entries missing? Every frame states where it attaches: the index and term of the entry before its first one. If the log read
// so far has that entry, then by Raft's Log Matching property it equals the writer's log up to there. Damage in between then lost
// nothing: it held a seal, entries that were overwritten, or the original of a boot copy. If no valid frame attaches after synced
// damage, the result is a [CorruptError]. Comparing indexes alone would not suffice, because the damaged frame may have overwritten
// entries.
//
// Example. Frame 1 holds entries 2 to 5 of term 1, frame 2 overwrites 4 with term 2, and frame 3 holds 5 of term 2. If frame 2 is
// unreadable, frame 3 expects term 2 at index 4, where frame 1 left term 1: entries are missing. If frame 3 were another overwrite
// of 4, it would attach at index 3 and term 1, and nothing would be missing.
//
// # Reused segments
//
// Filling every segment with zeros would double the bytes that the log writes. Compact therefore keeps up to two files as
// spares, wal/<number>.log.spare.tmp, and the next segments overwrite them. Every write to such a segment ends with an end
// marker of 56 zeros, which the next write overwrites. The log ends cleanly at a marker only if the rest of the segment is
// readable and has no valid frame. The marker decides only whether a torn write is reported: no proof of corruption depends
// on zeros. A build that does not know reused segments takes the old content for a torn write, and loses nothing.
//
// The segments that Create, Open, Renew and Rebuild make are never reused files, because Salvage needs to know whether
// anything was written behind their first frame.
//
// # Files
//
// Numbers are little endian, checksums CRC-32C. The log's checksums start from a seed made of the node's incarnation,
// the segment's number and, for a frame, its offset, so that what belongs to another place, segment or node never passes
// for a frame.
//
// A segment, wal/<number>.log (16 hex digits), preallocated and, unless it is reused, zero-filled:
//
//	+----------------+---------+---------+-- ... --+-------+
//	| segment header |  frame  |  frame  |         | zeros |
//	+----------------+---------+---------+-- ... --+-------+
//
// The segment header, padded with zeros to a multiple of 512 bytes:
//
//	offset  size  field
//	     0     8  magic and version, "QKVWAL\x00\x02"
//	     8     8  Number of this segment
//	    16     8  Prev: number of the segment before it, 0 for the first
//	    24     8  LastSeq: sequence number of the last frame before this segment
//	    32     4  Chain: header checksum of that frame
//	    36     4  flags: 1 = the first frame is the boot's copy of the last one; 2 = the file is reused
//	    40     8  LastIndex: index of the last entry before this segment
//	    48     8  LastTerm: term of that entry
//	    56     8  index of the snapshot that the log last started from
//	    64     8  term of that snapshot
//	    72     8  Born: bytes of header and first frame that were synced before the file got its name
//	    80     4  checksum of bytes 0..80 and 84..88+c
//	    84     4  length c of the ConfState plus one; 0 = none
//	    88     c  ConfState of that snapshot (protobuf)
//
// A frame, padded with zeros to a multiple of 8 bytes:
//
//	offset  size  field
//	     0     4  magic: "QKVe" entries, "QKVr" reset, "QKVs" seal
//	     4     4  length n of the payload
//	     8     8  Seq: counts frames from 1, across segments
//	    16     8  First: index of the first entry; of the next one if there is none
//	    24     8  PrevTerm: term of the entry First-1
//	    32     8  Commit: a hint, the highest commit index known
//	    40     4  number of entries
//	    44     4  checksum of the payload
//	    48     4  header checksum of the frame before it; of the segment header for the first
//	    52     4  header checksum: bytes 0..52
//	    56     n  payload
//
// The payload of an entries frame is its entries, one after the other. That of a reset frame is the length of a
// ConfState plus one (4 bytes; 0 = none), the ConfState, then entries; the frame discards the log and starts it anew
// after the snapshot at (First-1, PrevTerm). A seal has none: it is the proof for the frame before it, and the log
// loses no entry without it.
//
//	offset  size  entry field
//	     0     8  index
//	     8     8  term
//	    16     4  type
//	    20     4  length d of the data
//	    24     d  data
//
// The file identity, which is rewritten only to raise its format level or to repair it:
//
//	offset  size  field
//	     0     8  magic and version, "QKVIDN\x00\x01"
//	     8     8  cluster id
//	    16     8  member id
//	    24    16  incarnation
//	    40     4  length b of the bootstrap bytes
//	    44     4  checksum of bytes 0..44 and the bootstrap bytes
//	    48     b  bootstrap: the initial membership, opaque here
//
// The file hardstate holds two copies of the same, at offsets 0 and 4096:
//
//	offset  size  field
//	     0     8  magic and version, "QKVHRD\x00\x01"
//	     8     8  sequence number, grows with each save
//	    16     8  term
//	    24     8  vote
//	    32     8  boot epoch
//	    40     4  checksum of bytes 0..40
//
// The file peers holds two copies of 4096 bytes:
//
//	offset  size  field
//	     0     8  magic and version, "QKVPRS\x00\x01"
//	     8     8  sequence number, grows with each save
//	    16     4  number of peers met, at most MaxPeers
//	    20     4  checksum of bytes 0..20 and 24..4096
//	    24     8  epoch of this node's newest run
//	    32     8  number of its runs listed, at most MaxRuns
//	    40  64*8  nonces of the runs, oldest first
//	   552  n*48  peers: member 8, incarnation 16, epoch 8, nonce 8, nonce of a run refused 8
//
// # Calling order
//
// Create once, then at every start Open, which returns the entries and a Log to append to. A Log belongs to one lane;
// it has no goroutines. A Scrub reads the files beside it, on another lane; what is found damaged then, Renew replaces by a
// segment without a predecessor, as Rebuild does before the log is open. After an error that leaves the disk's content in doubt it refuses all further work: a failed
// fsync may have dropped pages that a second, successful one will not write. The process must stop and recover.
package wal
