package raftnode

// quorumLost reports whether so many voters are known to have no leader that the rest are no quorum. A silent voter may be serving on the
// other side of a partition. The other reasons for an impairment need no such test, because they already compare members.
func (p *progressMonitor) quorumLost() bool {
	if p.leader != 0 || !p.core.Running() || p.live.since(p.hadLeader) < p.cfg.electionTimeout() {
		return false
	}
	return !p.core.Voters().Elect(func(id uint64) bool { return id != p.self.Member && !p.live.Leaderless(id, p.hadLeader) })
}
