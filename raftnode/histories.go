package raftnode

import (
	"errors"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// historyChecker runs this node's part of the corruption check, which compares the members' apply hash chains (storage/apply/check.go).
//
// If anything was applied since the last check, the leader periodically proposes a check entry. Every member records its hash at that entry,
// reports the hash through the log, and applies the reports of the others. A member whose hash differs from the majority's gets an error
// from its own state machine. The node treats that like any other corrupt state (stateloss.go), with two differences: the replacement must
// come from a member that reported the majority hash, and no snapshot of the old state is served.
//
// The WAL of such a member is intact; only the result of applying it differs. The cause is corruption that no checksum caught, or a bug.
// After a bug the replacement may soon diverge as well, so the state is rebuilt at most once per check interval.
type historyChecker struct {
	*replica
	host historyHost

	latest    *apply.Check  // the newest check, as of the last tick
	latestAt  time.Duration // when that check first appeared, or when the node started
	proposing bool          // a check or a report from this node is in flight
	// dispute describes how the members' hashes differ while none has a majority. It is "" otherwise.
	dispute        string
	hopelessLogged bool // the server log says that the latest check cannot reach a majority
	// decided is the newest check with a majority hash. It outlives this node's state, so that a snapshot which contradicts it is rejected.
	decided *apply.Check
	// wantedAfter requests an early check after that index, at which a learner joined that waits for its promotion.
	wantedAfter uint64
}

// historyHost is what the historyChecker needs from the node.
type historyHost interface {
	phase() phase
	Propose(*Proposal)
}

func newHistoryChecker(r *replica, host historyHost) *historyChecker {
	return &historyChecker{replica: r, host: host, latest: &apply.Check{}, decided: &apply.Check{}, latestAt: r.env.Clock.Now()}
}

// tick follows the applied state, and proposes a report or a check if one is due.
func (h *historyChecker) tick(now time.Duration) {
	if h.host.phase() != running || h.view == nil {
		return
	}
	c := h.view.Check
	h.follow(c, now)
	if h.proposing || h.applied < h.caughtUp {
		return
	}
	switch {
	case h.owesReport(c):
		h.propose(apply.ReportRequest(c.Index, c.Hash))
	case h.leads() && h.checkDue(c, now):
		h.propose(apply.CheckRequest())
	}
}

// owesReport reports whether the log lacks this node's hash, or has only the hash from before its state was rebuilt.
func (h *historyChecker) owesReport(c *apply.Check) bool {
	reported, ok := c.Reported(h.self.Member)
	return c.Index > 0 && (!ok || c.Decided && reported != c.Hash)
}

func (h *historyChecker) checkDue(c *apply.Check, now time.Duration) bool {
	members := len(h.core.Voters()) + len(h.core.Learners())
	due := now-h.latestAt >= h.cfg.CheckInterval || h.applied-c.Index >= h.cfg.CheckEntries
	return members > 1 && (c.Stirred && due || c.Stranded(h.core.Voters()) || c.Index <= h.wantedAfter && h.wantedAfter > 0)
}

// requestCheck asks for a check after the given index, without waiting for the check interval.
func (h *historyChecker) requestCheck(after uint64) { h.wantedAfter = after }

// collecting reports whether c is so recent that reports for it may still arrive.
func (h *historyChecker) collecting(c *apply.Check) bool {
	return c.Index != h.latest.Index || h.env.Clock.Now()-h.latestAt < h.cfg.questions(readyTimeout)
}

func (h *historyChecker) propose(request []byte) {
	h.proposing = true
	h.host.Propose(&Proposal{Request: request, Done: func(_ apply.Response, err error) {
		h.proposing = false
		if err != nil && !h.stopped {
			h.logger.Debug("failed to propose a corruption check; will retry", "error", err)
		}
	}})
}

// follow counts and logs the outcome of a check.
func (h *historyChecker) follow(c *apply.Check, now time.Duration) {
	if c == h.latest {
		return
	}
	last := h.latest
	h.latest = c
	if c.Index != last.Index {
		if last.Index > 0 && !last.Decided && !h.hopelessLogged && !last.Stranded(h.core.Voters()) {
			h.undecided(last, "too few members reported a hash before the next check")
		}
		h.latestAt, h.hopelessLogged = now, false
	}
	switch {
	case c.Decided && !(last.Decided && last.Index == c.Index):
		h.stats.HistoryChecks++
		h.decided = c
		h.logger.Debug("corruption check completed", "check-index", c.Index, "hash", hash(c.Verdict), "reported-by", c.Agreeing())
	case !h.hopelessLogged && c.Hopeless(h.core.Voters()):
		h.hopelessLogged = true
		h.undecided(c, "no hash has a majority")
	}
	h.dispute = ""
	if c.Disputed() {
		h.dispute = fmt.Sprintf("the members' history hashes differ, and no hash has a majority: %s", c)
	}
}

func (h *historyChecker) undecided(c *apply.Check, why string) {
	h.stats.HistoryChecksUndecided++
	h.logger.Error("corruption check was inconclusive: "+why, "check-index", c.Index, "own-hash", hash(c.Hash),
		"reports", c.String())
}

// diverged records that this node's state differs from the majority's at check c.
func (h *historyChecker) diverged(c *apply.Check) {
	h.stats.HistoriesDiverged++
	h.decided = c
	h.logger.Error("history hash differs from the majority hash: the state will be fetched again from a member of the majority",
		"check-index", c.Index, "own-hash", hash(c.Hash), "verdict", hash(c.Verdict), "reported-by", c.Agreeing())
}

// contradicts returns an error if a peer's state has recorded a hash other than the majority hash.
func (h *historyChecker) contradicts(v *apply.View) error {
	if c, decided := v.Check, h.decided; c.Index == decided.Index && c.Hash != decided.Verdict {
		return fmt.Errorf("its history hash at index %d is %s, the majority has %s", c.Index, hash(c.Hash), hash(decided.Verdict))
	}
	return nil
}

// divergence returns the check in which err found this node's hash to differ, or nil if err is about something else.
func divergence(err error) *apply.Check {
	var d *apply.DivergedError
	if errors.As(err, &d) {
		return d.Check
	}
	return nil
}

func hash(h uint64) string { return fmt.Sprintf("%016x", h) }
