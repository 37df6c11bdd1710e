// Package chain is the format of continuous backups, and reads them. A backup is a folder of chains. A chain is complete in
// itself: a snapshot, and every revision since.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
//	20261218T163000Z-cdf818194e3a8c32/   when the snapshot began to arrive, and the id of the cluster
//	  base.db                            the snapshot; base.db.part until it is whole
//	  00000001.revs, 00000002.revs       the revisions after it, in order
//	  00000001.journal                   checks of the source's position, and changes of users and roles
//	  lineage                            empty, or the name of the first chain after the source lost history
//	  complete                           a revision, and a time at which the source had no newer one
//
// # Revisions
//
// A .revs file begins with the 8 bytes "QKVREVS1". Records follow, little endian:
//
//	offset  size  field
//	0       4     length of all that comes after the checksum
//	4       4     CRC32C of the same
//	8       1     kind
//	9       8     time at which it came, in milliseconds since 1970
//	17            content: kind 1 is a WatchResponse with all events of one revision, kind 2 a LeaseGrantRequest
//
// A lease record is the result of a look-up. Its field 1000 is 1 if the lease had ended, and the TTL is then a guess. A record precedes
// each revision that gives a lease its first key or may be its revocation, as far as the writer knows the lease's keys. Another record
// follows when a poll finds that a lease has ended. Releases up to 0.3.1 write, and use, only the first record of each lease.
//
// A crash may cut the last record of a file off, or leave something else in its place. The file then ends before it, and the next
// file goes on from there.
//
// Each run of the backup begins a file of its own, behind the newest. An older run that still goes on adds to its own file
// meanwhile. So a file counts up to where the next one begins.
//
// # Journal
//
// A .journal file begins with "QKVJRNL1" and has records with the same framing. Each run begins its own, with the number of its first
// .revs file. Kind 1 is a [Check]: the times of the records in a .revs file are arrival times, and checks bound the times of the writes.
// Kind 2 is the users and roles of one auth revision in JSON, as a delta against the previous such record of the file.
// Kind 3 has no content: the run ended because the source rejected its user.
//
// Chains from c4c9b72 and earlier have neither a journal nor a lineage. They restore with the snapshot's users.
//
// # Complete
//
// The file complete has one line, such as "1043 2026-12-18T16:30:05.123Z": all that was written until then is in the chain,
// including users if the journal has the same check. It also says that the snapshot is whole.
//
// The package only reads, and only through an [fs.FS], so that equal files give equal results.
package chain
