/*
 * Elections and commit hints with asynchronous storage writes. raft.pml has the elections, and this file adds the two ways in which a
 * follower is told of a commit: by its leader, and by a hint (raftnode/commit_hints.go).
 *
 * Property: no committed write is lost or overwritten; see commitTo.
 *
 * Bounds: those of raft.pml.
 */
#include "raft.pml"

/* Receives the leader's commit index in a MsgApp after index n. */
inline receiveCommit(n) {
	d_step {
		raft[me].commit < n && n <= sentCommit[TERM] && role[me] == Follower && TERM_AT(LOG, n) == TERM_AT(sentLog[TERM], n) ->
		commitTo(n)
	}
}

/* The hints in the network: for each index, the set of terms that a member has called committed. */
byte hints[4];

/* The term in a hint comes from the durable log, so the index must not come from raft's newer log. */
#ifdef HINT_VOLATILE_COMMIT
#define HINT_LIMIT MIN(raft[me].commit, LAST(disk[me].log))
#else
#define HINT_LIMIT disk[me].commit
#endif

/* The Go code sends a hint only when a vote is rejected. The model sends all possible hints after every step, to all members. */
inline sendHints() {
	for (i : 1 .. HINT_LIMIT) {
		hints[i] = hints[i] | ONLY(TERM_AT(disk[me].log, i))
	}
	skip
}

/* commitHints.receive compares the term with the durable log. raft then compares it with its own log. */
inline receiveHint(n) {
	d_step {
		role[me] != Leader && raft[me].commit < n && HAS(hints[n], TERM_AT(disk[me].log, n)) ->
		role[me] = Follower;
		if
		:: TERM_AT(LOG, n) == TERM_AT(disk[me].log, n) -> commitTo(n)
		:: else
		fi
	}
}

/* With LEAD_BEFORE_SYNC, no vote in flight survives a crash. The search could otherwise find the fault of REQUEST_VOTES_BEFORE_SYNC. */
inline crashed() {
#ifdef LEAD_BEFORE_SYNC
	for (i : 0 .. N * TERMS - 1) {
		sent[i].request = 0; sent[i].grant = 0
	}
#endif
	skip
}

proctype member() {
	do
	:: atomic {
		if
		:: receiveHint(1) :: receiveHint(2) :: receiveHint(3)
		:: receiveCommit(1) :: receiveCommit(2) :: receiveCommit(3)
		:: raftStep()
		fi;
		d_step { endStep(); sendHints() }
	}
	od
}

init {
	atomic {
		role[0] = Leader;
		for (i : 1 .. N) { run member() }
	}
}
