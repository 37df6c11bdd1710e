package clusterstatus

import (
	"cmp"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"time"

	"go.etcd.io/etcd/api/v3/version"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/internal/zones"
	"github.com/quorumkv/quorumkv/server/internal/diagnosis"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// cluster returns the input of the diagnosis, with the members sorted by name.
func (p *Poller) cluster(now time.Time) *diagnosis.Cluster {
	c, roster := &diagnosis.Cluster{Now: now}, &apply.Roster{}
	if v := p.reporter.cfg.Member.View(); v != nil {
		c.Alarms, roster = v.Alarms, v.Roster
	}
	for id, r := range p.members {
		seat, _ := roster.Seat(id)
		m := diagnosis.Member{Member: p.row(r, now), RaftID: id, Observer: r.member.Learner && seat.Aim == apply.AimLearner}
		if !r.unreachable {
			m.Account, m.ClockSkew = r.account, r.skew
		}
		if id == p.local.MemberID {
			c.Self = m.Name
		}
		c.Members = append(c.Members, m)
	}
	slices.SortFunc(c.Members, func(a, b diagnosis.Member) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	return c
}

// status combines the diagnosis of c with the load and the events.
func (p *Poller) status(c *diagnosis.Cluster) uiapi.ClusterStatus {
	facts := c.Status()
	s := uiapi.ClusterStatus{
		Cluster: fmt.Sprintf("%x", p.local.ClusterID), Self: c.Self, Version: buildinfo.Release, EtcdVersion: version.Version,
		Health: diagnosis.Verdict(c), Zones: tolerance.Zones(facts), Links: facts.Links, Events: p.events(),
	}
	s.Reads, s.Writes, s.Failed = p.rates()
	if own := p.members[p.local.MemberID]; own != nil {
		a := own.account
		s.Version = cmp.Or(a.GetVersion(), s.Version) // an embedded member may have no build version
		if a.GetRevision() > 0 {
			s.Store = &uiapi.Store{QuotaUsed: a.GetQuotaUsed(), Quota: a.GetQuota(), Keys: a.GetKeys(), Revision: a.GetRevision()}
		}
	}
	if p.local.Leader != 0 && !s.QuorumLost { // a leader notices a lost quorum a moment later
		s.Leader = &uiapi.Leader{Since: p.leaderSince(p.local.Leader, p.local.Term), Term: p.local.Term}
	}
	for _, row := range facts.Members {
		row.Leads = row.Leads && s.Leader != nil
		if row.Leads {
			s.Leader.Name = row.Name
		}
		s.Members = append(s.Members, row)
	}
	hideDefaultPriorities(s.Members)
	return s
}

func (p *Poller) row(a *record, now time.Time) uiapi.Member {
	m, leader := a.member, p.members[p.local.Leader]
	r := uiapi.Member{
		ID: fmt.Sprintf("%x", m.ID), Name: nameOf(m), URL: webURL(m), Leads: a == leader, Votes: !m.Learner,
		Answers: !a.unreachable,
	}
	if urls := slices.Concat(m.ClientURLs, m.PeerURLs); len(urls) > 0 {
		r.Address = urls[0]
	}
	if a.unreachable {
		r.Silent = a.at.UnixMilli()
		if p.reporter.cfg.LastZone != nil {
			r.Zone = p.reporter.cfg.LastZone(m.ID)
		}
		if leader != nil && !leader.unreachable {
			i := slices.IndexFunc(leader.account.GetSilent(), func(q *peerpb.Silence) bool { return q.GetMember() == m.ID })
			if i >= 0 {
				r.Silent, r.Longer = leader.account.GetSilent()[i].GetSince(), leader.account.GetSilent()[i].GetLonger()
			}
			r.ReachesLeader = i < 0 && now.Sub(a.at) > leaderDetection && now.UnixMilli()-leader.account.GetLeaderSince() > leaderDetection.Milliseconds()
		}
		return r
	}
	t := a.account
	r.Ready, r.Started, r.Version, r.File, r.Free, r.Disk = t.GetReady(), t.GetStarted(), t.GetVersion(), t.GetFileBytes(), t.GetDiskFree(), t.GetDiskSize()
	// Members are not asked at one moment. So a member is behind if it lacks what another had a round ago.
	r.Behind = p.commit - min(p.commit, t.GetApplied())
	r.Problems, r.Zone = t.GetProblems(), t.GetZone()
	if t != nil {
		r.Priority = t.LeaderPriority
	}
	if o := t.GetObstacle(); o != peerpb.Obstacle_NONE {
		r.Obstacle = strings.ToLower(strings.ReplaceAll(o.String(), "_", " "))
	}
	if n := len(a.loads); n > 1 {
		r.Fsync = Round(quantile(since(a.loads[n-1].load.GetWalSyncs(), a.loads[0].load.GetWalSyncs()), 0.99))
	}
	for _, c := range t.GetCertificates() {
		r.Ends = append(r.Ends, uiapi.Certificate{Side: c.GetSide(), What: c.GetWhat(), End: c.GetEnd(), Warn: now.UnixMilli() > c.GetWarnFrom()})
	}
	return r
}

// hideDefaultPriorities leaves priorities out of the status of a cluster that does not use them.
func hideDefaultPriorities(members []uiapi.Member) {
	if !slices.ContainsFunc(members, func(m uiapi.Member) bool { return m.Priority != nil && *m.Priority != zones.DefaultPriority }) {
		for i := range members {
			members[i].Priority = nil
		}
	}
}

// leaderDetection is how long a leader takes at most until it names a silent member.
const leaderDetection = 15 * time.Second

// leaderSince returns the earliest time at which any member knew the leader.
func (p *Poller) leaderSince(id, term uint64) (first int64) {
	for _, a := range p.members {
		t := a.account
		if since := t.GetLeaderSince(); t.GetLeader() == id && t.GetTerm() == term && since != 0 && (first == 0 || since < first) {
			first = since
		}
	}
	return first
}

// webURL returns the URL of a member's web UI. Client URLs are untrusted input, so only HTTP and HTTPS are accepted.
func webURL(m apply.Member) string {
	for _, raw := range m.ClientURLs {
		if u, err := url.Parse(raw); err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" {
			return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: uiapi.Path}).String()
		}
	}
	return ""
}
