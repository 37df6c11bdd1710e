// Package failover decides whether a member serves a call, from its start to its stop.
//
//   - [Machine] (state.go) derives the member's [State] from [Facts]. It has no clock, and does no I/O.
//   - The table (table.go) maps a state and a [Kind] of call or probe to an [Action].
//   - [Gate] feeds the machine, and carries out its actions for the gRPC interceptors. The gateway and the lock service call through these
//     interceptors too. It also tells package port how long to hold the handshakes of new connections.
//   - [Redirector] recognizes the retries of a redirected call, lets keep-alive streams leave, and keeps compactions from overtaking a watch
//     that moves; see docs/decisions/0021-redirecting-clients.md.
//
// docs/failover.md shows the table to operators. Change both together.
package failover
