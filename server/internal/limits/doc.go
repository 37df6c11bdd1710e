// Package limits keeps clients from exhausting a member's memory. It has the memory budgets and the concurrency limit; package admission
// shares out the CPU, and package port the connections.
//
// A call meets the limits in this order:
//
//  1. The [ConcurrencyLimit] sheds load when the process has too many goroutines. It decides before the request is read.
//  2. A large request takes a [Reservation] from the request [Budget], and releases it when its handler returns. A write with
//     ignore_value then reserves the values that it stores again, from a nested budget.
//  3. A large response takes a [ResponseReservation] from the response [Budget] before it is built. The reservation is the pool of the
//     buffers that gRPC sends, so it shrinks as the client reads, and ends with the last buffer.
//  4. A large write, or a write that the node has rejected because its queue is full, waits in the [WriteQueue].
//  5. A write that deletes many keys waits in the [DeleteLimit] before it is proposed, because a committed entry cannot be refused.
//
// The storage [Quota] is checked just before step 5.
//
// Requests and responses of at most [SmallBytes] skip both budgets, so an ordinary Put or Range takes no lock in this package. Package
// watchstream limits the small responses of watches.
//
// The JSON gateway and the lock and election services call the member through an in-process gRPC connection. There the memory is not
// free when gRPC has sent a response, but when the caller is done with it. [Callers] links such a call to its caller, so that the
// reservation lasts that long.
//
// # Invariants
//
//   - A response reserves its whole size at once, and releases a reservation that is too small before it waits for a larger one. So
//     responses cannot deadlock each other.
//   - A call takes its reservations in the order above, and waits for each until its context ends. The calls that wait are limited in
//     number and in the memory that they hold.
//   - A read holds neither a view of the store nor an admission slot while it waits for memory, so a slow client cannot pin old
//     revisions or stop other reads.
//   - Every [ResponseReservation] ends, even if gRPC drops its buffers: with the client's connection, or else when it is garbage collected.
//
// # Budgets and costs
//
// docs/limits.md has the main budgets. The memory limit follows a change of the cgroup within two seconds, but some budgets keep their sizes
// until a restart. These budgets and rules apply in addition:
//
//   - Unread watch responses of at most 64 KiB have 1/8 of the memory limit. When that is used up, those over 4 KiB use the response budget.
//   - Puts with ignore_value have 1/16, and so have JSON requests over 64 KiB that are still arriving.
//   - The concurrency limit rejects the first eight keep-alive streams of each client last.
//   - Leases that expire together share a Raft entry only up to 1/64 of the memory, at most 16 MiB.
//   - No budget covers the requests on a watch or keep-alive stream.
//
// Requests have these costs:
//
//   - A delete needs 280 bytes plus three times the key's length for each key.
//   - A put with ignore_value needs three times the size of the value that it keeps.
//   - A transaction needs memory only for the response of the branch that it takes. Its writes must fit in both branches.
//   - A gRPC transaction with over 1,024 compares and operations needs 256 more bytes for each.
//   - A JSON request needs four times its length, and about 400 bytes for each object.
//
// # Unread responses
//
// A client loses its connection if it receives nothing for 30 s while others wait for memory. So does a client that leaves some calls unread
// for 30 s, if a waiting request cannot fit beside them. A connection that receives over 1 KiB/s is first given the time to receive 96 KiB for
// each of its large responses (stalls.go).
//
// A member sees progress only when the client's buffers have room again. A client whose receive buffer or HTTP/2 window has grown must
// therefore read a quarter of it in 30 s.
package limits
