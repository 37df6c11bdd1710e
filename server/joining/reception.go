package joining

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Reception is how a member takes in others. Its errors are statuses with texts for whoever starts the newcomer: FailedPrecondition says
// that to ask again does not help, Aborted that another member is the one to ask.
type Reception struct {
	ClusterID uint64
	Node      Node
	// Leads tells whether this member is the leader, and Connected whether another one is there.
	Leads     func() bool
	Connected func(member uint64) bool
	// Reached returns members with the URLs at which they call each other; see the server's.
	Reached func([]apply.Member) []apply.Member
	Logger  hclog.Logger
}

// Node is what a reception needs of its member. The methods are those of the server's clients.
type Node interface {
	Read(ctx context.Context) (*apply.View, error)
	ProposeOwn(ctx context.Context, request []byte) error
	// Unused tells whether nothing has happened since the node was founded, and Met whether a data directory has spoken for a member there.
	Unused(ctx context.Context) (bool, error)
	Met(ctx context.Context, member uint64) (bool, error)
}

// Newcomers recognize these texts in a refusal, also in one from another release. Do not change them.
const (
	onlyRootAdds = "authentication is on, so that only the user root adds members"
	unknownName  = "NAME" // the request does not carry the newcomer's name
)

// Introduce tells who the members are.
func (r *Reception) Introduce(ctx context.Context, q *peerpb.IntroduceRequest) (*peerpb.IntroduceResponse, error) {
	v, err := r.Node.Read(ctx)
	if err != nil {
		return nil, refusal(fmt.Errorf("it has no working quorum: %w", err))
	}
	if q.GetReplace() {
		if v, err = r.replace(ctx, v, q.GetPeerUrls()); err != nil {
			return nil, err
		}
	}
	members := r.Reached(v.Members)
	if v.Auth.Enabled && indexAt(ctx, members, q.GetPeerUrls()) < 0 {
		// Before it has a data directory, which would not be the one of the member that root adds.
		return nil, status.Errorf(codes.Unavailable, "%s: %s (add --learner for an observer or --standby for a standby learner; omit --user "+
			"with a root certificate)", onlyRootAdds, addCommand(unknownName, q.GetPeerUrls()))
	}
	answer := &peerpb.IntroduceResponse{Cluster: r.ClusterID, Level: uint32(v.Roster.Level)}
	for _, m := range members {
		claimed, err := r.claimed(ctx, v, m)
		if err != nil {
			return nil, refusal(err)
		}
		answer.Members = append(answer.Members, &peerpb.Listed{Id: m.ID, Name: m.Name, PeerUrls: m.PeerURLs, Claimed: claimed})
	}
	return answer, nil
}

// claimed tells whether a data directory speaks for a member. At level 0 the state does not say which, but one that has told its name has one,
// and so has one that was here.
func (r *Reception) claimed(ctx context.Context, v *apply.View, m apply.Member) (bool, error) {
	if seat, _ := v.Roster.Seat(m.ID); m.Name != "" || seat.Incarnation != [16]byte{} {
		return true, nil
	}
	return r.Node.Met(ctx, m.ID)
}

// replace removes the member whose place a newcomer takes. That one answers at its URL: the transport has called it. So the old one is not
// there, and if the leader has no connection with it either, it is nowhere else.
func (r *Reception) replace(ctx context.Context, v *apply.View, urls []string) (*apply.View, error) {
	i := indexAt(ctx, r.Reached(v.Members), urls)
	if i < 0 {
		return v, nil
	}
	old := v.Members[i]
	if claimed, err := r.claimed(ctx, v, old); !claimed {
		return v, refusal(err)
	}
	switch {
	case v.Auth.Enabled: // the newcomer goes on to ask, until it finds a place of its own
		return nil, status.Errorf(codes.Unavailable, "authentication is enabled, so only the root user can replace members: "+
			"run `quorumctl --user root member remove %s` and %s (omit --user with a root certificate)",
			display.ID(old.ID), addCommand(nameOf(old), urls))
	case !r.Leads():
		return nil, status.Error(codes.Aborted, "only the leader can replace a member, and this member is not the leader")
	case r.Connected(old.ID):
		return nil, status.Errorf(codes.Unavailable, "member %s is still running: stop it before replacing it", nameOf(old))
	}
	r.Logger.Warn("replacing a member with a new member that has a different data directory",
		"member", old.Name, "member-id", display.ID(old.ID))
	if err := r.Node.ProposeOwn(ctx, (&apply.Change{Kind: apply.RemoveMember, Member: old.ID}).Request()); err != nil {
		return nil, refusal(err)
	}
	v, err := r.Node.Read(ctx)
	return v, refusal(err)
}

// Found agrees to a founder that comes later than this one, as long as the cluster has not begun. One that was here before has lost its data.
func (r *Reception) Found(ctx context.Context, q *peerpb.FoundRequest) error {
	met, err := r.Node.Met(ctx, q.GetMember())
	if err != nil {
		return refusal(err)
	}
	unused, err := r.Node.Unused(ctx)
	switch {
	case err != nil:
		return refusal(err)
	case met || !unused:
		return status.Error(codes.FailedPrecondition, "the cluster is already bootstrapped")
	case q.GetCluster() != r.ClusterID:
		return status.Error(codes.Unavailable, "this peer is bootstrapping a different cluster: set the same --initial-cluster and "+
			"--initial-cluster-token on all members")
	}
	return nil
}

// addCommand is how root adds a member.
func addCommand(name string, urls []string) string {
	return "`quorumctl --user root " + memberAdd(name, urls) + "`"
}

// memberAdd returns the arguments of quorumctl that add a member, for a shell.
func memberAdd(name string, urls []string) string {
	return display.Text("member add " + shellword.Quote(name) + " --peer-urls=" + shellword.Quote(strings.Join(urls, ",")))
}

// Join has a data directory speak for a member, which is added if need be.
func (r *Reception) Join(ctx context.Context, q *peerpb.JoinRequest) error {
	id, directory := q.GetMember(), [16]byte{}
	aim, known := aims[q.GetAim()]
	if len(q.GetIncarnation()) != copy(directory[:], q.GetIncarnation()) || directory == [16]byte{} || id == 0 || !known {
		return status.Errorf(codes.InvalidArgument, "invalid join request: member %s, data directory %x, role %v",
			display.ID(id), q.GetIncarnation(), q.GetAim())
	}
	if q.GetCluster() != r.ClusterID {
		return status.Errorf(codes.FailedPrecondition, "the joining member's data directory was created for cluster %s, "+
			"but this is cluster %s", display.ID(q.GetCluster()),
			display.ID(r.ClusterID))
	}
	v, err := r.Node.Read(ctx)
	if err != nil {
		return refusal(err)
	}
	seat, _ := v.Roster.Seat(id)
	listed := slices.ContainsFunc(v.Members, func(m apply.Member) bool { return m.ID == id })
	switch {
	case v.Roster.WasRemoved(id):
		return status.Error(codes.FailedPrecondition, "the member was removed from the cluster")
	case !listed && q.GetAim() == peerpb.JoinRequest_LISTED:
		return status.Error(codes.FailedPrecondition, "the cluster has no such member")
	case !listed && v.Auth.Enabled: // it was switched on after the newcomer had been introduced
		return status.Error(codes.FailedPrecondition, onlyRootAdds)
	case !listed:
		r.Logger.Info("adding a new member", "member-id", display.ID(id), "peer-urls", q.GetPeerUrls())
		change := apply.Change{
			Kind: apply.AddMember, Member: id, PeerURLs: q.GetPeerUrls(), Aim: aim, Incarnation: directory,
		}
		return refusal(r.Node.ProposeOwn(ctx, change.Request()))
	case seat.Incarnation == directory, v.Roster.Level == 0:
		return nil
	}
	return refusal(r.Node.ProposeOwn(ctx, apply.ClaimRequest(id, directory)))
}

var aims = map[peerpb.JoinRequest_Aim]apply.Aim{
	peerpb.JoinRequest_SPARE: apply.AimSpare, peerpb.JoinRequest_LEARNER: apply.AimLearner,
	peerpb.JoinRequest_LISTED: apply.AimVoter, // whoever added it has said what it is to become
}

// final lists what speaks against a newcomer as long as nobody does something about it.
var final = []struct {
	err  error
	text string
}{
	{apply.ErrPeerURLExists, "another member already uses one of the peer URLs"},
	{apply.ErrClaimed, "this member ID is already bound to another data directory"},
	{raftnode.ErrTooManyLearners, "too many members: a cluster has at most 64 members, and at most --max-learners learners"},
	{raftnode.ErrOldMembers, ""}, // its own text names them
}

// refusal is an error of the node as the newcomer gets it.
func refusal(err error) error {
	if err == nil {
		return nil
	}
	for _, f := range final {
		if errors.Is(err, f.err) {
			return status.Error(codes.FailedPrecondition, cmp.Or(f.text, err.Error()))
		}
	}
	return status.Error(codes.Unavailable, err.Error())
}

// indexAt returns the index of the member at one of the URLs, or -1.
func indexAt(ctx context.Context, members []apply.Member, urls []string) int {
	return peerurl.Index(ctx, members, func(m apply.Member) []string { return m.PeerURLs }, urls)
}

func nameOf(m apply.Member) string { return cmp.Or(display.Text(m.Name), display.ID(m.ID)) }
