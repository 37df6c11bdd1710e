// Package backup keeps a continuous backup of a cluster: a snapshot, and every revision since, in the format of package chain. It
// talks to any server of the etcd v3 API, and needs nothing of it but snapshots, a watch and the auth status.
//
// A [Run] follows one member at a time. When it loses the member, or the folder takes nothing, it drops everything and begins
// again at what is on the disk, as after a crash: there is one way to go on. It compares the newest revision of the chain with the
// source's. If they are not the same, or the source has it no more, a new chain begins.
//
// A destination decides the format. Plain chains are appended to in a directory. Archived chains (package archive) consist of
// immutable objects, in a bucket or encrypted in a directory; a run continues such a chain from memory, and only if it began it.
//
// A keeper writes one chain. There are two while a new chain begins: the old one goes on until the new one has all that was
// written.
//
//	Run        finds a member, starts and stops keepers
//	keeper     follow: reads the watch, and asks for the leases that are new
//	           write:  appends, and so stops reading when the disk is slow
//	           tend:   syncs every second, and says up to where the chain is complete
//	           fetch:  saves the snapshot of a new chain
//	poller     reads the source's revision and auth status, and records them in the journal
//	authSaver  copies users and roles to the journal when they have changed
package backup
