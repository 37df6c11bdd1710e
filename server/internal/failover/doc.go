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
//
// A member that is not ready and has seen no quorum for three election timeouts accepts all clients until it finds a quorum. On those
// connections, etcd's Go client is redirected, except for RangeStream, and other calls wait until the member is ready. So do reads, writes and
// watches through the JSON gateway or a proxy, and a member list without any client URL.
//
// Maintenance calls, such as Status, wait only while a member replays its WAL. Before the first catch-up, a call that requires a leader is
// redirected instead of failing. A member that stops accepts new connections, also for probes, only on its metrics port.
//
// If a client's keep-alive stream has failed twice on the member, that client's redirects take up to 0.7 s, until the stream has reopened
// elsewhere (reopening.go).
//
// # Watch streams that stay
//
// A watch stream moves only if all its watches can resume exactly. It stays in these cases:
//
//   - A watch has been idle since the compact revision. If all watches have asked for progress notifications, they are notified first, so
//     that they can move.
//   - An event could repeat: a watched key changed at the revision of the last progress notification, or just before the creation of a watch
//     that has neither a start revision nor an event.
//   - The stream does not require a leader, and uses a token or is on an isolated member.
//   - Its client logs in with a password, and the member has not seen that client follow a redirect of a request with a deadline. Only that
//     shows that the client can log in elsewhere.
//   - The member has just started, resumed or recovered.
//
// A compaction waits up to 5 s for a member that has just become unreachable or moved watches. It can overtake a move that takes longer.
package failover
