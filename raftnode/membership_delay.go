package raftnode

import (
	"strings"
	"time"

	"go.etcd.io/raft/v3"
	"go.etcd.io/raft/v3/tracker"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
)

// SettlingPatience is the time after which the server log and the status name the members that a configuration change is waiting for.
const SettlingPatience = 10 * time.Second

// changeDelay measures the change in progress. A change that does not finish blocks the next one and may block writes, so the operator has
// to learn which member is not storing its entries.
type changeDelay struct {
	index        uint64        // log index of the change; 0 without a change
	since        steady.Time   // when this node first saw the change
	elapsed      time.Duration // since then, in whole seconds
	waitingFor   string        // the lagging members, on the leader and after SettlingPatience
	logged       uint64        // the index of the last change that was logged as slow
	blockedSince time.Duration // since when other proposals wait, on the monotonic clock; 0 if none do
}

// unsettledIndex returns the index of the unsettled change, or 0. Only the leader knows of a change that is not applied yet.
func (m *membership) unsettledIndex() uint64 {
	switch c := &m.changes; {
	case m.view == nil:
		return 0
	case !m.view.Settled():
		return m.view.Roster.Change
	case m.leads() && c.index > m.applied && c.id.Member != 0:
		return c.index
	}
	return 0
}

func (m *membership) trackDelay() {
	d, index, now := &m.delay, m.unsettledIndex(), m.live.now()
	if !m.leads() {
		m.proposalsResumed()
	}
	if index != d.index {
		d.index, d.since = index, now
	}
	d.elapsed, d.waitingFor = 0, ""
	if index == 0 {
		return
	}
	d.elapsed = now.Sub(d.since).Truncate(time.Second)
	if d.elapsed < SettlingPatience || !m.leads() {
		return
	}
	d.waitingFor = m.laggingVoters()
	if d.logged != index {
		d.logged = index
		m.logger.Warn("a membership change is still pending: some members have not stored or applied it",
			"change-index", index, "waiting-for", d.waitingFor, "elapsed", d.elapsed)
	}
}

// laggingVoters names the voters that have not stored the entry that the change waits for. If all have stored it, the delay is in this
// node's apply, and the result is this node's name.
func (m *membership) laggingVoters() string {
	index := m.changes.index
	if index <= m.applied { // a new leader found the change in its log
		index = m.core.LastIndex()
	}
	stored := map[uint64]bool{}
	m.core.WithProgress(func(id uint64, _ raft.ProgressType, pr tracker.Progress) { stored[id] = pr.Match >= index })
	var names []string
	for _, id := range m.core.Voters() {
		if !stored[id] {
			names = append(names, m.nameOf(id))
		}
	}
	if names == nil {
		return m.nameOf(m.self.Member)
	}
	return strings.Join(names, ", ")
}

// proposalsBlocked records that other proposals are waiting for a change.
func (m *membership) proposalsBlocked() {
	if m.delay.blockedSince == 0 {
		m.delay.blockedSince = m.env.Clock.Now()
	}
}

// proposalsResumed reports the length of that wait to the metrics.
func (m *membership) proposalsResumed() {
	if d := &m.delay; d.blockedSince > 0 {
		observe(m.cfg.Observe.Held, m.env.Clock.Now()-d.blockedSince)
		d.blockedSince = 0
	}
}
