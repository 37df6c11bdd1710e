// Package leases decides when leases end.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Which leases exist is in the log. When one ends is not, because renewals are too many to log. Every member keeps a table of
// deadlines, in memory only, and these rules make the tables as good as a log:
//
//   - A renewal is confirmed to a client only after a quorum has it in its tables, under the leader's term (round.go).
//   - The leader does not wait for a slow apply, unless an unapplied entry grants or revokes that lease (unapplied.go).
//   - A member takes part in that only in its own durable term. So a deposed leader confirms nothing any more.
//   - A new leader asks a quorum what remains of each lease before it lets one expire (survey.go): one of those asked
//     took part in every confirmed renewal.
//   - A member that may have forgotten renewals, because it was restarted, says so. Its deadlines, counted from the
//     restart, are too late rather than too early, and it corrects them by the leader's.
//   - Time without contact with a quorum does not count against a lease (clock.go).
//   - Only the leader lets leases expire, by a command that counts in no term but its own (expiry.go).
//
// No revoked lease is renewed. A revocation that was acknowledged before a keep-alive began is at or below the index that the leader has
// applied or scanned. A revocation from an earlier term either precedes the leader's first committed entry, and is therefore scanned too, or
// is never committed. The leader also defers the keep-alives of a lease whose expiry it has proposed itself. A deferred keep-alive still
// resets the deadline on the leader.
//
// An expiry names only the lease ID, so the leader postpones it while unapplied entries revoke that ID and grant it again.
//
// A member repeats a keep-alive every half election timeout, and fails it after the request timeout.
//
// docs/decisions/0005-lease-deadlines.md argues why this loses no confirmed renewal.
package leases
