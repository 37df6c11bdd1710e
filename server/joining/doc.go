// Package joining brings new members into a cluster that runs.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
//	newcomer                                       member (Reception)
//	Find: who belongs to the cluster?         →    Introduce: calls the newcomer back at its URLs, and answers
//	makes its data directory
//	Enter: this directory speaks for member X →    Join: adds the member, or binds one that was added before
//	fetches a state from the others
//
// Before its data directory is made a newcomer has left no trace, and begins anew after a crash. Afterwards it has its id for good and goes
// on with Enter, which has the same outcome however often it is called.
package joining
