package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const (
	// bootstrapHold is how long a single-member cluster that is new, or whose flags name other members, listens for members of an existing
	// cluster before it serves clients. Those dial a missing peer several times in this period.
	bootstrapHold = 500 * time.Millisecond
	// electionHold is added for a restored member whose callers have no leader. If they still have a quorum, they elect one and call again in
	// this period.
	electionHold = 4 * time.Second
	// noticeLifetime is how long a conflict is reported after its last evidence. Peers try again every 2 s at the latest.
	noticeLifetime = 6 * time.Second
	// maxNotices bounds the conflicts that are reported at a time.
	maxNotices = 8
)

// splitGuard keeps a member from serving as a second cluster. A member that needs its peers for a quorum cannot do that, but one whose data
// directory was emptied or replaced may be the only voter it knows of. The only sign is that members which it does not know keep calling it.
//
// A member of an unrelated cluster may call too, and must not stop this one. So the caller must have dialed this member's own peer URL, and
// one of these must hold:
//
//   - It has been looking for this member since before this cluster was bootstrapped.
//   - It has the same cluster ID, and this member is the only voter. It refuses this data directory, or it knows this member's successor.
//   - It belongs to a working cluster, and this member has no peers. Either the flags name that cluster, or this run began with an empty data
//     directory, or this member was just restored and has not served yet.
//
// Other conflicts are logged, and reported in Status.
type splitGuard struct {
	cfg           *Config
	cluster, self uint64
	// firstMember is set if the flags produce this member's ID, so that no member can have had its peer URL before it.
	firstMember bool
	// bootstrapped is set if this run starts a new, empty cluster from the flags.
	bootstrapped bool
	// restored is set if this is the first run of a restored or recovered single-member cluster.
	restored   bool
	expected   atomic.Bool // a member of another cluster has called for this one by name
	started    time.Time
	members    func() []apply.Member
	hasLeader  func() bool
	wasRemoved func(member uint64) bool
	logger     hclog.Logger

	released chan struct{}   // closed when the member may serve
	refused  chan stopReason // gets the first reason to stop

	mu      sync.Mutex
	stopped bool
	notices map[string]notice // by text
}

// stopReason is a reason for this member to stop.
type stopReason struct {
	by  uint64
	why error
	// permanent is set if the member must not start on this data directory again.
	permanent bool
}

// notice is a conflict that does not stop this member.
type notice struct {
	seen time.Time
	// leaderless limits it to times without a leader: a working cluster is not the side that has to act.
	leaderless bool
}

var _ transport.Conflicts = (*splitGuard)(nil)

// newSplitGuard returns the guard of a member whose node is open and does not run yet.
func (s *Server) newSplitGuard(who founding) *splitGuard {
	return &splitGuard{
		cfg: &s.cfg, cluster: who.clusterID, self: who.memberID, started: time.Now(), logger: s.logger.Named("server"),
		bootstrapped: s.raft.Unused() && who.clusterID == newFounding(s.cfg).clusterID,
		firstMember:  who.memberID == newFounding(s.cfg).memberID,
		restored:     who.restored,
		members:      func() []apply.Member { return *s.listed.Load() },
		hasLeader:    func() bool { return s.member.Status().Leader != 0 },
		wasRemoved: func(member uint64) bool {
			v := s.member.View()
			return v != nil && v.Roster.WasRemoved(member)
		},
		released: make(chan struct{}), refused: make(chan stopReason, 1), notices: map[string]notice{},
	}
}

// hold waits until the member may start, and releases it. It reports false if the member was refused or ctx ended first.
func (g *splitGuard) hold(ctx context.Context) bool {
	knownPort := slices.ContainsFunc(sortedURLs(g.cfg.ListenPeerURLs), func(u string) bool { return !strings.HasSuffix(u, ":0") })
	if knownPort && g.onlyVoter() && (g.bootstrapped || g.restored || len(g.members()) == 1 && g.cfg.namesOthers()) {
		wait := func(d time.Duration) bool {
			select {
			case <-time.After(d):
				return true
			case <-ctx.Done():
				return false
			}
		}
		if !wait(bootstrapHold) || g.restored && g.expected.Load() && !wait(electionHold) {
			return false
		}
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.stopped {
		close(g.released)
	}
	return !g.stopped
}

// awaitRelease reports whether hold released the member before ctx ended.
func (g *splitGuard) awaitRelease(ctx context.Context) bool {
	select {
	case <-g.released:
		return true
	case <-ctx.Done():
		return false
	}
}

// UnknownCaller implements transport.Conflicts.
func (g *splitGuard) UnknownCaller(c transport.Caller) {
	// A removed member keeps calling until it learns of its removal. A wiped directory would have no record of that member.
	if !g.dialedHere(c) || c.Cluster == g.cluster && g.wasRemoved(c.Member) {
		return
	}
	sameCluster, sameName, alone := c.Cluster == g.cluster, c.WantedName == g.cfg.Name, g.onlyVoter()
	switch {
	case g.predates(c) && alone && (sameCluster || sameName),
		sameCluster && alone && g.firstMember && c.Wanted != g.self,
		!sameCluster && g.bootstrapped && len(g.members()) == 1 && sameName && c.HasLeader,
		// With the same IDs, the caller may have joined while this initial member had not started yet.
		g.predates(c) && sameName && c.HasLeader && (!sameCluster || c.Wanted != g.self):
		g.stop(stopReason{by: c.Member, permanent: true, why: fmt.Errorf("the data directory was empty, but cluster %x already has a member at "+
			"this peer URL: it was wiped or replaced. Start the member with its old data directory. If that is lost, %s. To bootstrap a new "+
			"cluster here, first stop the old members, such as the one at %s", c.Cluster, replaceAdvice, strings.Join(c.URLs, ","))})
	case sameCluster:
	case sameName && c.HasLeader && len(g.members()) == 1 && g.cfg.namesMemberAt(c.URLs):
		g.stop(stopReason{by: c.Member, why: separateCluster(g.cfg, g.cluster, c.Cluster)})
	case sameName && c.HasLeader && g.restored && g.holding():
		g.stop(stopReason{by: c.Member, permanent: true, why: fmt.Errorf("data directory %s holds a separate single-member cluster, but cluster "+
			"%x is running and has a member at this peer URL. A snapshot cannot restore one member of a running cluster. To rejoin it, %s",
			g.cfg.DataDir, c.Cluster, replaceAdvice)})
	case sameName && len(g.members()) == 1:
		g.expected.Store(true)
		g.note(false, fmt.Sprintf("cluster id differs: member %x of cluster %x at %s expects %s to be in its cluster, but this member is the "+
			"only one of cluster %x. If that cluster is obsolete, stop its members. Otherwise stop this member and start it with its old data "+
			"directory, or %s", c.Member, c.Cluster, strings.Join(c.URLs, ","), g.cfg.Name, g.cluster, replaceAdvice))
	}
}

// RefusedByCaller implements transport.Conflicts.
func (g *splitGuard) RefusedByCaller(c transport.Caller, why error) {
	switch {
	case !g.dialedHere(c), errors.As(why, new(peerpb.Removed)):
	case g.onlyVoter(), g.predates(c):
		g.stop(stopReason{by: c.Member, why: why, permanent: true})
	default:
		g.note(false, fmt.Sprintf("member %x at %s has this cluster's ID and refuses this member's data directory. If it is left over from an "+
			"earlier cluster with the same flags, stop it. Otherwise this cluster was bootstrapped again on empty data directories: stop all "+
			"of its members", c.Member, strings.Join(c.URLs, ",")))
	}
}

// refusedByPeer is the transport's Disowned callback: a listed peer refuses this member.
func (g *splitGuard) refusedByPeer(by uint64, why error) {
	couldServe := g.onlyVoter() || g.bootstrapped || errors.Is(why, transport.ErrSuperseded)
	g.stop(stopReason{by: by, why: why, permanent: couldServe && !errors.As(why, new(peerpb.Removed))})
}

// ForeignPeer implements transport.Conflicts.
func (g *splitGuard) ForeignPeer(p transport.Peer, cluster uint64) {
	g.note(true, fmt.Sprintf("cluster id differs: %s at %s belongs to cluster %x, and data directory %s to cluster %x. Stop the member that is "+
		"in the wrong cluster, delete its data directory, and start it with --join, or with --initial-cluster-state existing after `member add`. "+
		"The members of a new cluster need identical --initial-cluster and --initial-cluster-token flags, or directories from a single run of "+
		"`quorumctl snapshot restore`", cmp.Or(p.Name, hexID(p.ID)), strings.Join(p.URLs, ","), cluster, g.cfg.DataDir, g.cluster))
}

// HasLeader implements transport.Conflicts.
func (g *splitGuard) HasLeader() bool { return g.hasLeader() }

// dialedHere reports whether the caller used one of this member's peer URLs, and not another address that happens to lead here.
func (g *splitGuard) dialedHere(c transport.Caller) bool {
	own := slices.Concat(sortedURLs(g.cfg.AdvertisePeerURLs), sortedURLs(g.cfg.ListenPeerURLs), peerURLsOf(g.members(), g.self))
	return slices.ContainsFunc(own, func(u string) bool { return peerurl.HasAuthority(u, c.Authority) })
}

// predates reports whether the caller was looking for a member here before this cluster existed.
func (g *splitGuard) predates(c transport.Caller) bool {
	return g.bootstrapped && (g.holding() || c.Waited > time.Since(g.started))
}

func (g *splitGuard) holding() bool {
	select {
	case <-g.released:
		return false
	default:
		return true
	}
}

func (g *splitGuard) onlyVoter() bool {
	return !slices.ContainsFunc(g.members(), func(m apply.Member) bool { return m.Learner == (m.ID == g.self) })
}

func (g *splitGuard) stop(r stopReason) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if !g.stopped {
		if r.permanent && !g.holding() {
			r.why = fmt.Errorf("%w. If this member has acknowledged writes since it started, they may exist only in %s, so keep a copy "+
				"of that directory before you replace the member", r.why, g.cfg.DataDir)
		}
		g.stopped = true
		g.refused <- r
	}
}

// note records a conflict, and logs it if it is new.
func (g *splitGuard) note(leaderless bool, text string) {
	g.mu.Lock()
	defer g.mu.Unlock()
	maps.DeleteFunc(g.notices, func(_ string, n notice) bool { return time.Since(n.seen) > noticeLifetime })
	if _, known := g.notices[text]; !known {
		if len(g.notices) == maxNotices {
			return
		}
		g.logger.Warn(text)
	}
	g.notices[text] = notice{time.Now(), leaderless}
}

// problems returns the current conflicts, for Status and the health endpoints. A nil guard has none.
func (g *splitGuard) problems() (found []string) {
	if g == nil {
		return nil
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	for text, n := range g.notices {
		if time.Since(n.seen) <= noticeLifetime && (!n.leaderless || !g.hasLeader()) {
			found = append(found, text)
		}
	}
	slices.Sort(found)
	return found
}
