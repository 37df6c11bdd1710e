/*
 * Lease deadlines across changes of leader and members (raftnode/leases, decision 5).
 *
 * Property: no leader can expire a lease before the TTL of a confirmed renewal has passed.
 *
 * The model follows one renewal, which may start at any time. It needs no clock: a deadline either covers that renewal, which means
 * that it is at least a TTL after the renewal's start, or it does not.
 *
 * Raft is assumed to be correct. An election is one step, and so is the commit of a membership change. Members learn of both at any
 * later time, so a deposed leader continues to act.
 *
 * Bounds:
 *   N           members
 *   V0, V1, V2  the successive sets of voters. Member 0 leads term 1
 *   TERMS       the last term
 *   FAULTS      restarts, replaced states and stopped clocks, in total
 */
#include "members.h"

#define CHANGES  2
#define AFTER(n) ((n) == 0 -> V0 : ((n) == 1 -> V1 : V2)) /* the voters after n changes */
#define VOTERS   AFTER(node[me].applied)

/* Roles. A leader is Settled once it has completed its survey. */
#define Follower  0
#define Surveying 1
#define Settled   2

typedef Node {
	byte term = 1;
	byte role;
	byte applied;  /* the number of membership changes that the member has applied */
	bool covers;   /* its deadline covers the renewal */
	bool assumed;  /* it may have forgotten renewals */

	/* The responses to its survey, as in survey.heard. */
	byte answered; /* who has responded */
	byte certain;  /* how many deadlines were not assumed */
	bool sure;     /* one of those covers the renewal */
	bool latest    /* any deadline covers the renewal */
}
Node node[N];

byte lastTerm = 1;
byte changes;             /* the number of committed membership changes */
byte changeTerm[CHANGES]; /* the term of each */
byte faults;

/* The renewal and its round. */
bool started, confirmed, abandoned;
byte roundLeader, roundTerm, roundVoters, roundAcks;

/* A leader's response to askAssumed that is in flight. */
byte correctionFor = N;
bool correctionCovers;

hidden byte i;
hidden byte early_expiry;

/* The number of changes in the log of the leader of term t. */
#define CHANGES_IN(t) ((changes > 0 && changeTerm[0] <= (t)) + (changes > 1 && changeTerm[1] <= (t)))
#define CAUGHT_UP(m)  (node[m].applied == CHANGES_IN(node[m].term))
#define IN_ROUND      (started && !confirmed)

inline clearSurvey(m) {
	node[m].answered = 0; node[m].certain = 0; node[m].sure = false; node[m].latest = false
}

/* The search ends with an abandoned round. Its repetition is a renewal that starts later, which another execution follows. */
inline abandonRound(m) {
	abandoned = abandoned || IN_ROUND && roundLeader == m
}

/* takeTable and correctAssumed ignore a response after a new term, a renewal or another reset. */
inline ignoreCorrection(m) {
	if
	:: correctionFor == m -> correctionFor = N; correctionCovers = false
	:: else
	fi
}

inline stepDown(m) {
	node[m].role = Follower; clearSurvey(m); abandonRound(m)
}

inline enterTerm(m, t) {
	if
	:: node[m].term < t -> node[m].term = t; stepDown(m); ignoreCorrection(m)
	:: else
	fi
}

/* Gives the lease its full TTL from now. */
inline resetDeadline(isAssumed) {
	node[me].covers = started; node[me].assumed = (isAssumed); ignoreCorrection(me)
}

/* A leader's deadline must count in its own survey, because the responses may be older than a renewal that it has confirmed. */
inline restartAll() {
#ifdef LEADER_ASSUMES_DEADLINES
	resetDeadline(true)
#else
	resetDeadline(node[me].role == Follower)
#endif
}

/* Raft */

/*
 * This member wins the next term with the votes of members a and b, which need not be distinct. It may not know that the last
 * change is committed, and then inherits that change. Further voters are covered by learnTerm.
 */
#define ELECTORS(a, b) (ONLY(me) | ONLY((me + a) % N) | ONLY((me + b) % N))
inline elect(a, b) {
	d_step {
		lastTerm < TERMS && node[me].applied + 1 >= changes &&
		(ELECTORS(a, b) & ~VOTERS) == 0 && SIZE(ELECTORS(a, b)) == QUORUM(VOTERS) ->
		lastTerm++;
		for (i : 0 .. N - 1) {
			if
			:: HAS(ELECTORS(a, b), i) -> enterTerm(i, lastTerm)
			:: else
			fi
		}
		node[me].role = Surveying
	}
}

inline learnTerm() {
	d_step { node[me].term < lastTerm -> i = node[me].term + 1; enterTerm(me, i) }
}

/* membership.step: a change waits for the survey and for the previous change, and no leader proposes its own removal. */
#define IN_LAST_TERM(m) (node[m].term == lastTerm)
inline commitChange() {
	d_step {
		node[me].role == Settled && IN_LAST_TERM(me) && changes < CHANGES && CAUGHT_UP(me) &&
		HAS(AFTER(changes + 1), me) && IS_QUORUM(WHERE(IN_LAST_TERM), VOTERS) ->
		changeTerm[changes] = lastTerm;
		changes++
	}
}

/* Lessor.MembersChanged */
#ifdef NEW_LEADER_KEEPS_DEADLINES
#define KEEPS_DEADLINES (node[me].role != Follower)
#else
#define KEEPS_DEADLINES (node[me].role == Settled)
#endif
inline applyChange() {
	d_step {
		!CAUGHT_UP(me) ->
		node[me].applied++;
		abandonRound(me);
		if
		:: KEEPS_DEADLINES
		:: else -> restartAll()
		fi;
		if
		:: !HAS(VOTERS, me) -> stepDown(me)
		:: else
		fi
	}
}

/* Renewals (round.go) */

/* An acknowledgement counts as soon as it is sent. Its delay or loss could only withhold the confirmation. */
inline acknowledge() {
	resetDeadline(false);
	roundAcks = roundAcks | ONLY(me);
	if
	:: IS_QUORUM(roundAcks, roundVoters) -> confirmed = true; roundLeader = 0; roundTerm = 0; roundVoters = 0; roundAcks = 0
	:: else
	fi
}

/* A round waits neither for the survey nor for an unapplied membership change. */
inline startRound() {
	d_step {
		!started && node[me].role != Follower ->
		started = true; roundLeader = me; roundTerm = node[me].term; roundVoters = VOTERS;
		acknowledge()
	}
}

inline joinRound() {
	d_step { IN_ROUND && node[me].term == roundTerm && HAS(roundVoters, me) -> acknowledge() }
}

/* The round of another renewal arrives. Once the renewal has started, that could only spread a deadline that covers it. */
inline joinEarlierRound() {
	d_step { !started && node[me].assumed -> resetDeadline(false) }
}

/* Surveys (survey.go) */

#define SURVEYS (node[me].role == Surveying && CAUGHT_UP(me))

/* Voter m responds to this leader. The response is in flight until endPage, and a lost response is the same as none. */
inline answerSurvey(m) {
	d_step {
		SURVEYS && HAS(VOTERS & ~node[me].answered, m) && node[m].term == node[me].term && CAUGHT_UP(m) ->
		node[me].answered = node[me].answered | ONLY(m);
		node[me].certain = node[me].certain + !node[m].assumed;
		node[me].sure = node[me].sure || node[m].covers && !node[m].assumed;
		node[me].latest = node[me].latest || node[m].covers
	}
}

#ifdef TRUST_HALF_OF_VOTERS
#define ENOUGH_CERTAIN (SIZE(VOTERS) - QUORUM(VOTERS) + 1)
#else
#define ENOUGH_CERTAIN QUORUM(VOTERS)
#endif
inline endPage() {
	d_step {
		SURVEYS && 1 + SIZE(node[me].answered) >= QUORUM(VOTERS) ->
		if
		:: node[me].certain + !node[me].assumed >= ENOUGH_CERTAIN ->
			node[me].covers = node[me].sure || node[me].covers && !node[me].assumed
		:: else ->
			node[me].covers = node[me].latest || node[me].covers
		fi;
		node[me].assumed = false; node[me].role = Settled;
		clearSurvey(me)
	}
}

/* Leader m responds to this member's question about an assumed deadline. */
inline askAssumed(m) {
	d_step {
		node[me].assumed && correctionFor == N &&
		node[m].role == Settled && node[m].term == node[me].term && node[m].applied >= node[me].applied ->
		correctionFor = me; correctionCovers = node[m].covers
	}
}

inline correctAssumed() {
	d_step { correctionFor == me -> node[me].covers = correctionCovers; node[me].assumed = false; ignoreCorrection(me) }
}

/* Faults */

inline restart() {
	d_step { faults < FAULTS -> faults++; stepDown(me); restartAll() }
}

/* Lessor.AdoptTable on a leader whose state was rebuilt. On a follower it has the effect of a restart. */
inline replaceState() {
	d_step {
		faults < FAULTS && node[me].role != Follower -> faults++;
		restartAll()
	}
}

/* Lessor.stepClock: a follower whose clock was stopped keeps its deadline, but marks it as assumed. */
inline resumeClock() {
	d_step { faults < FAULTS && node[me].role == Follower -> faults++; node[me].assumed = true; ignoreCorrection(me) }
}

/* Only the leader of the last term can commit an expiry. */
inline expire() {
	d_step {
		node[me].role == Settled && IN_LAST_TERM(me) ->
		early_expiry = confirmed && !node[me].covers;
		assert(!early_expiry)
	}
}

#define PEER(k) ((me + k) % N)

proctype member() provided (!abandoned) {
	do
	:: expire()
	:: startRound()
	:: joinRound()
	:: joinEarlierRound()
	:: commitChange()
	:: applyChange()
	:: endPage()
	:: correctAssumed()
	:: learnTerm()
	:: elect(0, 0)
	:: elect(0, 1) :: answerSurvey(PEER(1)) :: askAssumed(PEER(1))
	:: elect(0, 2) :: answerSurvey(PEER(2)) :: askAssumed(PEER(2))
#if N > 3
	:: elect(0, 3) :: answerSurvey(PEER(3)) :: askAssumed(PEER(3))
	:: elect(1, 2) :: elect(1, 3) :: elect(2, 3)
#endif
#if N > 4
	:: elect(0, 4) :: answerSurvey(PEER(4)) :: askAssumed(PEER(4))
	:: elect(1, 4) :: elect(2, 4) :: elect(3, 4)
#endif
	:: restart()
	:: replaceState()
	:: resumeClock()
	od
}

init {
	atomic {
		node[0].role = Settled;
		for (i : 1 .. N) { run member() }
	}
}
