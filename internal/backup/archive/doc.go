// Package archive writes the chains of a continuous backup, and reads archived chains. One [Writer] serves two layouts: a plain chain
// (package chain) in a directory without encryption, and an archived chain of immutable objects everywhere else.
//
//	20261218T163000Z-cdf818194e3a8c32-5f0c19ab/   start time, cluster ID, and a random suffix
//	  base.db[.age]                               the snapshot
//	  00000001-1043-<hash>-<link>.revs[.age]      segments: number, last revision, running hash, previous segment
//	  complete                                    the manifest, never encrypted
//
// # Segments
//
// The clear text of a segment is the 8 bytes "QKVSEGM2", followed by Zstandard frames. They contain the length of the journal records as
// 4 little-endian bytes, the journal records, and the revision records. Records have the encoding of package chain, and each kind
// continues the previous segment's.
//
// The hash in a name is the first 16 bytes of the SHA-256 of the previous segment's name, a newline, the number and the revision as in
// the name, a newline, and the stored bytes. The first segment uses the name of the chain in place of a previous name. A reader can
// therefore find the first missing or changed segment without a key.
//
// The link is the first 4 bytes of the previous segment's hash. Segments form a tree if an upload is repeated, or if a run continues the
// chain after the last manifest of another run. The manifest selects one branch, so writers need no lock.
//
// Version 1 has no links, and its segments begin with "QKVSEGM1" and are not compressed.
//
// # Manifest
//
// The object complete has two lines: a [Manifest] in JSON, and the SHA-256 of that line in hexadecimal. It is uploaded after all objects
// that it covers, and deleted before them. A chain without it cannot be restored. Intact segments that follow the manifest's last
// segment are restored too.
package archive
