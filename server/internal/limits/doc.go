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
package limits
