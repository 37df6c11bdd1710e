// Package backup keeps a continuous backup of a cluster: a snapshot, and every revision since, in the format of package chain. It
// talks to any server of the etcd v3 API, and needs nothing of it but snapshots, a watch and the auth status.
//
// A [Run] follows one member at a time. Whenever it starts or reconnects, it compares the newest revision of the chain with the source's.
// It continues the chain if they are the same, and begins a new chain otherwise. Package archive writes the chains, in the same way for
// every destination.
//
// A keeper writes one chain from one member. There are two while a new chain begins: the old one goes on until the new one has all that
// was written.
//
//	Run        finds a member, and waits as a spare while another run works
//	session    starts and stops keepers
//	output     a chain with its buffer and the upload of its snapshot; it outlives the keepers
//	keeper     follow: reads the watch, and looks up leases that get their first key or lose their last
//	           write:  buffers, and stops reading when the destination is slow
//	           tend:   stores the buffer, and says up to where the chain is complete
//	           audit:  checks that the destination still has the chain
//	poller     reads the source's revision and auth status, and records them in the journal
//	authSaver  copies users and roles to the journal when they have changed
package backup
