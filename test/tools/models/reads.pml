/*
 * Linearizable reads with follower-side commit (raftnode/readindex.go and commit_follower.go, decision 12).
 *
 * Properties: a read sees every write that any member had committed when the read began, and no committed write is lost.
 *
 * The model follows one read, which may begin at any time, on a voter or on a learner. A retry is the same as a read that begins later.
 * The reader may serve exactly the state at the read index, so the learner needs no log. The leader's commit index is not sent to
 * the followers, because it could only raise their read indexes.
 *
 * Bounds: those of raft.pml, with N = 3.
 */
#include "raft.pml"

/* This member is or was the leader of term t. */
#define VOTED_FOR_ME(m, t) HAS(SENT(m, t).grant, me)
#define LED(t) (t == 1 && me == 0 || sentLog[t] > 0 && VOTED_FOR_ME(0, t) + VOTED_FOR_ME(1, t) + VOTED_FOR_ME(2, t) >= 2)

/* Follower-side commit */

/* The highest index that the leader of a term has acknowledged. The acknowledgements stay in the network, for both followers. */
byte acknowledged[TERMS + 1];

inline acknowledge() {
	d_step {
		role[me] == Leader && ENTRY(disk[me].log, LAST(disk[me].log)) == WRITE(TERM) ->
		acknowledged[TERM] = LAST(disk[me].log)
	}
}

inline followerCommit(n) {
	d_step {
		role[me] == Follower && !LED(TERM) && raft[me].commit < n && n <= acknowledged[TERM] && TERM_AT(disk[me].log, n) == TERM ->
		commitTo(n)
	}
}

/* Reads */

#define LEARNER N

mtype = { Idle, Requested, Heartbeats, Responded, Confirmed };
mtype phase = Idle;
byte required;  /* the last committed write when the read began */
byte reader;
byte asked;     /* the member that the reader took for the leader */
byte readTerm;  /* the term in which that member took the request */
byte readIndex;

hidden byte stale_read;

#define LAST_WRITE    (IS_WRITE(history, 3) -> 3 : (IS_WRITE(history, 2) -> 2 : IS_WRITE(history, 1)))
#define VISIBLE_INDEX (role[me] == Leader -> MAX(raft[me].commit, acknowledged[TERM]) : raft[me].commit)

/* This member leads, and has committed an entry of its term. The no-op of term 1 precedes the model's log. */
#define SERVES_READS (role[me] == Leader && (TERM == 1 || TERM_AT(LOG, raft[me].commit) == TERM))

/* Member m begins a read, and sends MsgReadIndex to this member. A read before the first write cannot be stale. */
inline sendRequest(m, allowed) {
	d_step {
		phase == Idle && LAST_WRITE > 0 && allowed ->
		phase = Requested; required = LAST_WRITE; reader = m; asked = me
	}
}

/* The leader's own read: startRound notes visibleIndex. */
inline readLocally() {
	d_step {
		phase == Idle && LAST_WRITE > 0 && SERVES_READS ->
		phase = Heartbeats; required = LAST_WRITE; reader = me; asked = me; readTerm = TERM; readIndex = VISIBLE_INDEX
	}
}

inline endRead() {
	phase = Idle; required = 0; reader = 0; asked = 0; readTerm = 0; readIndex = 0
}

/* A crash loses a request that the member has received. */
inline crashed() {
	if
	:: asked == me && phase != Requested -> endRead()
	:: else
	fi
}

/* The index is final once it is sent, so the delay of the response changes nothing. */
inline serve() {
	stale_read = readIndex < required;
	assert(!stale_read);
	endRead()
}

/* MsgReadIndex has no term, so the request may be from an earlier term in which this member led. */
#define RECEIVES_REQUEST (phase == Requested && asked == me && SERVES_READS)

#ifdef LEARNER_CONFIRMS_READ
#define READER_CONFIRMS true
#else
#define READER_CONFIRMS (reader != LEARNER)
#endif
inline answerFollower() {
	d_step { RECEIVES_REQUEST && READER_CONFIRMS -> readIndex = VISIBLE_INDEX; serve() }
}

/* raft takes the request, as it does a voter's if answerFollower declines. From here on, all remote readers are alike. */
inline sendHeartbeats() {
	d_step { RECEIVES_REQUEST -> phase = Heartbeats; reader = LEARNER; readTerm = TERM; readIndex = raft[me].commit }
}

inline receiveHeartbeat() {
	d_step {
		phase == Heartbeats && asked != me && TERM <= readTerm ->
		enterTerm(readTerm); role[me] = Follower; phase = Responded
	}
}

inline receiveHeartbeatResponse() {
	d_step { phase == Responded && asked == me && role[me] == Leader && TERM == readTerm -> phase = Confirmed }
}

/* raiseIndex runs in the next turn. By then the leader may have been deposed. */
#ifdef RAISE_ONLY_AS_LEADER
#define RAISED VISIBLE_INDEX
#else
#define RAISED acknowledged[readTerm]
#endif
inline respond() {
	d_step { phase == Confirmed && asked == me -> readIndex = (reader == me -> readIndex : MAX(readIndex, RAISED)); serve() }
}

#define PEER(k) ((me + k) % N)

proctype member() {
	do
	:: atomic {
		if
		:: respond()
		:: receiveHeartbeatResponse()
		:: receiveHeartbeat()
		:: answerFollower()
		:: sendHeartbeats()
		:: sendRequest(PEER(1), LED(raft[PEER(1)].term))
		:: sendRequest(PEER(2), LED(raft[PEER(2)].term))
		:: sendRequest(LEARNER, role[me] == Leader) /* to a former leader, it is no worse than a later request */
		:: readLocally()
		:: acknowledge()
		:: followerCommit(1) :: followerCommit(2) :: followerCommit(3)
		:: raftStep()
		fi;
		d_step { endStep() }
	}
	od
}

init {
	atomic {
		role[0] = Leader;
		for (i : 1 .. N) { run member() }
	}
}
