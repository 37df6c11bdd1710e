package takeover

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// surveyTime is how long a member looks for its former peers, which may be restarting at the same moment.
const surveyTime = 5 * time.Second

// slowSurveyTime replaces surveyTime while a peer is silent. It is finite, because a frozen process must not prevent a recovery.
const slowSurveyTime = 40 * time.Second

// method is a way to replace a cluster, as the messages of a survey name it.
type method struct {
	name string
	undo string // how to start the member in its former cluster instead
}

var (
	forcing    = method{"--force-new-cluster", "Remove the flag"}
	recovering = method{"`quorumctl recover`", "Start this member on its previous data directory"}
)

// survey fails if this member must not replace its former cluster.
func (c Config) survey(ctx context.Context, how method, former fencefile.Former) error {
	if len(former.Peers) == 0 {
		return nil
	}
	c.Logger.Info("checking that the other members of the former cluster are down", "reason", how.name, "for", surveyTime)
	peers := alsoWithTLS(former.Peers)
	var accounts []*peerpb.Account
	var replies, seen []reply // of the last poll, and of all polls
	for start := time.Now(); time.Since(start) < slowSurveyTime; {
		elapsed := time.Since(start)
		if elapsed >= surveyTime && replies != nil {
			i := slices.IndexFunc(replies, reply.silent)
			if i < 0 {
				break
			}
			c.Logger.Info(replies[i].String() + ". Waiting longer, because it may only be slow")
		}
		replies = poll(ctx, c.Prober, peers, max(probeTimeout, elapsed))
		seen = append(seen, replies...)
		for _, r := range replies {
			accounts = append(accounts, r.account)
		}
		if err := checkForce(how, former, replies, accounts); err != nil {
			return err
		}
		if listener, ok := c.Prober.(callListener); ok {
			if err := checkCallers(how, former, listener.Callers()); err != nil {
				return err
			}
		}
		if err := sleep(ctx, pollInterval); err != nil {
			return err
		}
	}
	c.warnOfUnidentified(replies)
	// The comparison comes last: if the cluster works, nobody should be advised to force another member.
	return checkSurvivors(how, former, seen)
}

// alsoWithTLS returns the members with the URLs that they have after a change to TLS, too.
func alsoWithTLS(members []apply.Member) []apply.Member {
	members = slices.Clone(members)
	for i := range members {
		members[i].PeerURLs = peerurl.AlsoWithTLS(members[i].PeerURLs)
	}
	return members
}

// surveyFromElsewhere is the survey for a recovered member at other peer URLs. Beside a cluster that works, that member is a copy, which
// may be outdated. Beside one without a leader, it is taken for the replacement.
func (c Config) surveyFromElsewhere(ctx context.Context, former fencefile.Former) error {
	replies := poll(ctx, c.Prober, alsoWithTLS(former.Peers), probeTimeout)
	if slices.ContainsFunc(replies, func(r reply) bool { return r.etcd || r.account.GetLeader() != 0 }) {
		return nil
	}
	return cmp.Or(ctx.Err(), checkSurvivors(recovering, former, replies)) // an interrupted poll proves nothing
}

// checkForce fails if this member would create a second cluster beside one that works.
func checkForce(how method, former fencefile.Former, replies []reply, accounts []*peerpb.Account) error {
	const advice = "To join that cluster, move this member's data directory aside, and start it with --join and without --force-new-cluster"
	voters, alive := 0, 0
	if !former.Self.Learner {
		voters, alive = 1, 1
	}
	var responding []string
	for _, r := range replies {
		if r.Decision != nil && r.Decision.Forced && r.Decision.FormerClusterID == former.ClusterID {
			return fmt.Errorf("%w: %s was already started with --force-new-cluster. %s", ErrRefused, nameOf(r.peer), advice)
		}
		if r.peer.Learner {
			continue
		}
		voters++
		if r.mayBeMember() {
			alive++
			responding = append(responding, r.String())
		}
	}
	for _, a := range accounts {
		if slices.Contains(a.GetSupersedes(), former.ClusterID) {
			return fmt.Errorf("%w: cluster %x has already replaced this member's cluster, and runs at the peer URL of a former member. %s",
				ErrRefused, a.GetCluster(), advice)
		}
	}
	if len(responding) > 0 && isMajority(alive, voters) {
		if !former.Self.Learner {
			responding = slices.Insert(responding, 0, "this member")
		}
		// The other members can have acknowledged writes that this one lacks, whether or not a poll has shown that yet.
		return fmt.Errorf("%w: %s is for a cluster that has lost its quorum, but %d of its %d voters are running: %s%s. Nothing was changed.\n"+
			"%s, and the cluster keeps all its data. If you stop the other members instead, the writes that only they have are lost%s",
			ErrRefused, how.name, alive, voters, strings.Join(responding, "; "), noteOnNewerData(former, replies), how.undo, adviceFor(replies...))
	}
	return nil
}

// callListener is a Prober that also listens at this member's peer URLs.
type callListener interface{ Callers() []transport.Caller }

var _ callListener = (*transport.Newcomer)(nil)

// checkCallers fails if the former cluster works with members that this member's data does not list, and that a poll therefore misses.
func checkCallers(how method, former fencefile.Former, callers []transport.Caller) error {
	for _, c := range callers {
		listed := slices.ContainsFunc(former.Peers, func(m apply.Member) bool { return m.ID == c.Member })
		if c.Cluster == former.ClusterID && c.HasLeader && !listed {
			return fmt.Errorf("%w: %s is for a cluster that has lost its quorum, but member %x at %s is running and has a leader. It joined "+
				"after this member's data was written. %s, or stop that cluster first. Nothing was changed",
				ErrRefused, how.name, c.Member, strings.Join(c.URLs, ","), how.undo)
		}
	}
	return nil
}
