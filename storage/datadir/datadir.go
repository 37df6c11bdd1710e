// Package datadir says what the files in a node's data directory are called. Who owns each, and what is in it, is in the
// package that the comment names.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package datadir

const (
	// Identity and HardState are files of package wal.
	Identity  = "identity"
	HardState = "hardstate"
	// Peers, of package wal too, says which run of each other member this one listened to last.
	Peers = "peers"
	// Members, of package wal too, lists the members once they are others than those in the identity.
	Members = "members"
	// WAL is the directory of the log's segments, of package wal.
	WAL = "wal"
	// State is the directory of package backend: CURRENT, and a directory for each generation.
	State = "state"
	// Snap is the directory of snapshot files, of package snap.
	Snap = "snap"
	// Ballast is space that raftnode gives up when the disk is full.
	Ballast = "ballast"
	// Creating marks a directory whose first files are being made. With it, remains without an identity are an
	// interrupted creation; without it they are a node that lost its identity.
	Creating = "creating"
	// Restoring marks a directory that `quorumctl snapshot restore` is filling. Without an identity, that restore was interrupted.
	Restoring = "restoring"
	// AuthOff asks the member to switch authentication off at its next start. `quorumctl auth disable --data-dir` makes it.
	AuthOff = "auth-off"
	// Refused records that peers refused this directory, so that the member does not serve from it after a restart. Package refusedfile owns it.
	Refused = "refused"
	// Supersedes lists the clusters that this member's cluster has replaced. Package fencefile owns it.
	Supersedes = "supersedes"
	// Etcd is the directory in which etcd keeps everything. A member puts a file of that name into its own data directory, so that an
	// etcd which is started there by mistake ends: it would begin an empty store beside the member's files.
	Etcd = "member"
)
