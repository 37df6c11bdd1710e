// Package archive stores a chain of a continuous backup as immutable objects, optionally encrypted. It is the format in a bucket and
// in an encrypted directory. [Reader.Open] streams it to a restore.
//
//	20261218T163000Z-cdf818194e3a8c32-5f0c19ab/   start time, cluster ID, and a random suffix
//	  base.db[.age]                               the snapshot
//	  00000001-1043-<hash>.revs[.age]             segments: number, last revision, running hash
//	  complete                                    the manifest, never encrypted
//
// Only the process that began a chain writes to it, so no object is appended to or renamed, and nothing is decrypted to resume.
//
// # Segments
//
// The clear text of a segment is the 8 bytes "QKVSEGM1", the length of the journal records as 4 little-endian bytes, the journal
// records, and the revision records. Records have the encoding of package chain, and each kind continues the previous segment's.
//
// The hash in a name is the first 16 bytes of the SHA-256 of the previous segment's name, a newline, the number and the revision as in
// the name, a newline, and the stored bytes. The first segment uses the name of the chain in place of a previous name. A reader can
// therefore find the first missing or changed segment without a key.
//
// # Manifest
//
// The object complete has two lines: a [Manifest] in JSON, and the SHA-256 of that line in hexadecimal. It is uploaded after all objects
// that it covers, and deleted before them. A chain without it cannot be restored. Intact segments that follow the manifest's last
// segment are restored too.
package archive
