// Package consensus leads real processes through exact sequences of faults that random tests rarely produce. In each sequence, clients
// compete for a lock with create-if-absent transactions. Only one may win, and every member must report that winner.
//
// The tests use the fault injection of the drills, so they do not need root. Unequal election timeouts determine which member campaigns.
//
// The tests do not cover leases that expire.
package consensus
