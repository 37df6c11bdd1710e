// Package takeover prepares a data directory before a member starts on it. It takes over etcd's files, finishes a per-member restore,
// and carries out --force-new-cluster. [Inspect] is the entry point.
//
// # Agreement
//
// etcd's members stop at different moments, so their logs differ. One member converts its data, and the others fetch the result as a
// snapshot. The voters choose that member without Raft:
//
//  1. Each voter locks and checks etcd's files, and serves an [Offer] on its peer port: the end of its WAL, and a random incarnation.
//  2. Each voter polls all others. Offers are only pulled, from the peer URLs in etcd's membership, so nobody else can submit one.
//  3. When all have offered, the voter with the most recent log wins. It compares the voters' keys and users, and converts its data.
//  4. The other voters confirm that they have seen all offers and have space for the winner's data. The winner then switches its directory.
//  5. Only then does it serve the [Decision], which lists all offers. A voter switches if the decision has its current offer, and then
//     serves the decision too.
//
// No acknowledged write is lost. A quorum of the new cluster consists of members that have switched. These can no longer run etcd, and the
// decision has their final WALs. The winner's WAL is at least as recent as each of those, so by Raft's election restriction it has every
// committed entry. Two decisions are possible if a member returns to etcd in between. They have different cluster IDs, and each member
// switches only once, so at most one of them gets a quorum.
//
// Members keep waiting when offers conflict. If they exited, the first one would take its offer away before the others had seen the conflict,
// and all of them would need a restart after the repair.
//
// The voters compare hashes of the keys that exist at a revision. Unlike a hash of all rows, these do not depend on the progress of a
// compaction. Beside a running etcd, the dry run reads only the WAL and the small buckets, between two commits. It asks etcd's peer port for
// hashes, which needs no password.
//
// # Switch
//
// The member's files are built in member/quorumkv.new. etcd's files then move to member/etcd, and marker files take their place. Renaming
// member/quorumkv.new to member/quorumkv commits the switch. Before that rename, the member has neither run Raft nor served a decision.
// An error therefore undoes the moves. So does a start after a crash, which then reads etcd's files as they are now. It keeps the offer and
// a finished conversion if the WAL has not changed. Once the member runs, [datadir.WriteMarkers] leaves no file at member/snap/db.
package takeover
