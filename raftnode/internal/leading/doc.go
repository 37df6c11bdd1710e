// Package leading has the rules by which a member gives up leadership or refrains from a campaign. Each rule is a function of a small
// input, without a clock or side effects.
//
// # Overview of leadership
//
// The type leadership in package raftnode applies these rules, together with the packages peers, work and placement. Package
// internal/timeouts defines the thresholds that several packages share. docs/decisions/0024-leadership-rules-are-frozen.md says when a rule
// may change.
//
//   - Peer records. A follower keeps up if it responds and has stored what the leader had an election timeout ago. A member can lead if it is
//     ready, has disk space, and has neither corruption nor late work.
//   - Evidence. Heartbeats and their responses carry the age of the sender's oldest unfinished WAL write, flush and apply. Health compares
//     these ages with fixed limits, whereas leadership compares them between members. Forwarded writes are measured separately, or a stuck
//     leader would make every member look slow.
//   - Handover. A leader with late work, little space or missing forwarded writes hands over if a better voter can win without it. An idle
//     voter proves nothing, so it must have finished the work that is late on the leader. If the transfer fails, the leader resigns.
//   - Resignation. The [Watchdog] ends the term of a leader that completes no write. It gives guarantee L1 its bound, together with the
//     handovers for little space and missing forwarded writes, which leave no write waiting on the leader.
//   - Unheard voters. A voter that the leader does not hear counts towards a successor's quorum, unless that successor reports no link to it.
//   - Ranking. Stops, removals, handovers and campaigns order successors alike: by whether they can lead, then by links, speed and priority.
//     A transfer first prefers the voters that keep up. An unfit voter comes last, but stays eligible.
//   - Turns. When the leader exits, resigns or is silent for an election timeout, the voters start pre-votes in the order of their rank.
//     raft's clock is held for the first round, and its random timeout remains the fallback. A voter ignores pre-votes while it saves a vote.
package leading
