/*
 * Raft with asynchronous storage writes and fixed voters. elections.pml and reads.pml include this file.
 *
 * The network is the set of all messages that were ever sent. A member may receive any of them at any time, or never, which covers
 * delay, loss, reordering and duplication.
 *
 * Bounds:
 *   N           voters. Member 0 leads term 1
 *   TERMS       the last term, 2 or 3
 *   ENTRIES     the length of a log, at most 3
 *   WRITES      writes, in total
 *   C2, C3      the members that may campaign in terms 2 and 3, out of the first three
 *   SLOW        the members whose WAL lags. The others sync at the end of each step
 *   CRASHES     crashes of slow members, in total
 *
 * Pre-votes, timers and CheckQuorum are left out, so a member may campaign at any time.
 */
#include "members.h"

#ifndef C3
#define C3 0
#endif

#define VOTERS          (ONLY(N) - 1)
#define MAY_CAMPAIGN(t) ((t) <= TERMS && HAS(((t) == 2 -> C2 : C3), me))

/* An entry is a new leader's no-op or a client's write. A log is a number with four bits per entry, the first entry lowest. */
#define NOOP(t)          (2 * (t))
#define WRITE(t)         (2 * (t) + 1)
#define ENTRY(log, i)    ((((log) << 4) >> 4 * (i)) & 15) /* 0 if there is none */
#define IS_WRITE(log, i) (ENTRY(log, i) % 2)
#define TERM_AT(log, i)  (ENTRY(log, i) / 2)
#define LAST(log)        (((log) > 0) + ((log) > 15) + ((log) > 255))
#define PREFIX(log, i)   ((log) & ((1 << 4 * (i)) - 1))
#define POSITION(log)    (4 * TERM_AT(log, LAST(log)) + LAST(log) + 1) /* higher is more up to date; never 0 */

#define Follower  0
#define Candidate 1
#define Leader    2

typedef Replica {
	short log;
	byte term = 1;
	byte vote = N; /* N for none */
	byte commit
}
Replica raft[N]; /* in raft's memory */
Replica disk[N]; /* what the WAL has completed */
byte role[N];
byte writes, crashes;

/* What one member says in one term. 0 means no such message. */
typedef Messages {
	byte request; /* MsgVote: the POSITION of its log */
	byte grant;   /* MsgVoteResp: ONLY(candidate) */
	byte stored   /* MsgAppResp: the highest index */
}
Messages queued[N * TERMS]; /* waiting for the WAL, as are a member's responses to itself */
Messages sent[N * TERMS];
#define QUEUED(m, t) queued[(m) * TERMS + (t) - 1]
#define SENT(m, t)   sent[(m) * TERMS + (t) - 1]

/* MsgApp does not wait for the WAL. The leader of a term has sent every prefix of this log, with and without this commit index. */
short sentLog[TERMS + 1];
byte sentCommit[TERMS + 1];

/* The longest log that any member has committed. Clients may have got responses for all of it. */
short history;

hidden byte i, lost_write;

#define TERM raft[me].term
#define LOG  raft[me].log

/* Checks that no two members disagree about an index at which either has committed a write. */
inline commitTo(index) {
	raft[me].commit = MAX(raft[me].commit, index);
	for (i : 1 .. MIN(raft[me].commit, LAST(history))) {
		lost_write = ENTRY(LOG, i) != ENTRY(history, i) && (IS_WRITE(history, i) || IS_WRITE(LOG, i));
		assert(!lost_write)
	}
	history = MAX(history, PREFIX(LOG, raft[me].commit))
}

/* Storage */

/* Node.appended. One step is enough: a batch that ends later differs only in delaying its messages, which the network does too. */
inline sync() {
	disk[me].term = TERM; disk[me].vote = raft[me].vote; disk[me].log = LOG; disk[me].commit = raft[me].commit;
	for (i : 1 .. TERMS) {
		SENT(me, i).request = MAX(SENT(me, i).request, QUEUED(me, i).request);
		SENT(me, i).grant = SENT(me, i).grant | QUEUED(me, i).grant;
		SENT(me, i).stored = MAX(SENT(me, i).stored, QUEUED(me, i).stored)
	}
	clearQueue()
}

inline clearQueue() {
	for (i : 1 .. TERMS) {
		QUEUED(me, i).request = 0; QUEUED(me, i).grant = 0; QUEUED(me, i).stored = 0
	}
	skip /* a d_step cannot end with a loop */
}

/* Must follow every step, atomically. */
inline endStep() {
	if
	:: HAS(SLOW, me)
	:: else -> sync()
	fi
}

inline syncLate() {
	d_step { HAS(SLOW, me) -> sync() }
}

/* The term and the vote are written before the entries, so a torn batch keeps only them. The commit index is not synced. */
inline crash(torn) {
	d_step {
		HAS(SLOW, me) && crashes < CRASHES ->
		crashes++;
		if
		:: torn -> disk[me].term = TERM; disk[me].vote = raft[me].vote
		:: else -> TERM = disk[me].term; raft[me].vote = disk[me].vote
		fi;
		LOG = disk[me].log; raft[me].commit = 0; disk[me].commit = 0; role[me] = Follower;
		crashed(); /* defined by the model */
		clearQueue()
	}
}

/* Elections */

inline enterTerm(t) {
	if
	:: TERM < t -> TERM = t; raft[me].vote = N; role[me] = Follower
	:: else
	fi
}

inline campaign() {
	d_step {
		MAY_CAMPAIGN(TERM + 1) ->
		TERM++; raft[me].vote = me; role[me] = Candidate;
		QUEUED(me, TERM).grant = ONLY(me);
#if defined(LEAD_BEFORE_SYNC) || defined(REQUEST_VOTES_BEFORE_SYNC)
		SENT(me, TERM).request = POSITION(LOG);
#else
		QUEUED(me, TERM).request = POSITION(LOG);
#endif
	}
}

/* Receives the MsgVote of candidate c for term t. */
inline receiveRequest(c, t) {
	d_step {
		c != me && t >= TERM && SENT(c, t).request > 0 ->
		enterTerm(t);
		if
		:: (raft[me].vote == N || raft[me].vote == c) && SENT(c, t).request >= POSITION(LOG) ->
			raft[me].vote = c; QUEUED(me, t).grant = ONLY(c)
		:: else
		fi
	}
}

/* raft accepts any quorum of votes, even without the candidate's own. */
#define GRANTED(m) HAS(SENT(m, TERM).grant, me)
#ifdef REQUEST_VOTES_BEFORE_SYNC
#define COUNTS_VOTES (disk[me].term == TERM)
#else
#define COUNTS_VOTES true
#endif
inline win() {
	d_step {
		role[me] == Candidate && COUNTS_VOTES && LAST(LOG) < ENTRIES && IS_QUORUM(WHERE(GRANTED), VOTERS) ->
		role[me] = Leader; sentCommit[TERM] = raft[me].commit;
		append(NOOP(TERM))
	}
}

/* Replication */

inline append(entry) {
	LOG = LOG | entry << 4 * LAST(LOG);
	sentLog[TERM] = LOG; QUEUED(me, TERM).stored = LAST(LOG)
}

inline propose() {
	d_step { role[me] == Leader && LAST(LOG) < ENTRIES && writes < WRITES -> writes++; append(WRITE(TERM)) }
}

/* Receives entries up to index n from the leader of term t. Like raft, this takes logs for equal up to an index with equal terms. */
inline receiveAppend(t, n) {
	d_step {
		(t > TERM || t == TERM && role[me] != Leader) && n <= LAST(sentLog[t]) ->
		enterTerm(t); role[me] = Follower;
		i = n;
		do
		:: i > raft[me].commit && TERM_AT(LOG, i) != TERM_AT(sentLog[t], i) -> i--
		:: else -> break
		od;
		if
		:: TERM_AT(LOG, i) != TERM_AT(sentLog[t], i) -> /* raft acknowledges its commit index without comparing the entries */
			QUEUED(me, t).stored = MAX(QUEUED(me, t).stored, raft[me].commit)
		:: else ->
			LOG = (i == n -> LOG : PREFIX(LOG, i) + PREFIX(sentLog[t], n) - PREFIX(sentLog[t], i));
			QUEUED(me, t).stored = MAX(QUEUED(me, t).stored, n)
		fi;
		QUEUED(me, t).stored = (QUEUED(me, t).stored > SENT(me, t).stored -> QUEUED(me, t).stored : 0); /* a copy adds nothing */
		endStep()
	}
}

#define STORED(m, n) (m < N && SENT(m % N, TERM).stored >= n)
inline leaderCommit(n) {
	d_step {
		role[me] == Leader && raft[me].commit < n && TERM_AT(LOG, n) == TERM &&
		STORED(0, n) + STORED(1, n) + STORED(2, n) + STORED(3, n) + STORED(4, n) >= QUORUM(VOTERS) ->
		commitTo(n); sentCommit[TERM] = n
	}
}

inline receiveInTerm(t) {
	if
	:: receiveRequest(0, t)
	:: receiveRequest(1, t)
	:: receiveRequest(2, t)
	:: receiveAppend(t, 1)
	:: receiveAppend(t, 2)
	:: receiveAppend(t, 3)
	fi
}

inline raftStep() {
	if
	:: leaderCommit(1) :: leaderCommit(2) :: leaderCommit(3)
	:: propose()
	:: win()
	:: receiveInTerm(1) :: receiveInTerm(2)
#if TERMS > 2
	:: receiveInTerm(3)
#endif
	:: campaign()
	:: syncLate()
	:: crash(false) :: crash(true)
	fi
}
