package raftnode

import (
	"errors"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// notLeader refuses a command that may go to another leader. All other reasons are for the client.
const notLeader = peerpb.ForwardRefused_NOT_LEADER

// refusals lists why the leader does not propose a command, as clients of this node hear it and as it travels to other members.
var refusals = []struct {
	reason peerpb.ForwardRefused_Reason
	err    error
}{
	{peerpb.ForwardRefused_OVERLOADED, ErrTooManyRequests},
	{peerpb.ForwardRefused_NO_SPACE, ErrNoSpace},
	{peerpb.ForwardRefused_UNHEALTHY, ErrUnhealthy},
	{peerpb.ForwardRefused_UNHEALTHY, ErrDownForCompression},
	{peerpb.ForwardRefused_NOT_STARTED, apply.ErrLastVoter},
	{peerpb.ForwardRefused_LEARNER_NOT_READY, ErrLearnerNotReady},
	{peerpb.ForwardRefused_MEMBER_NOT_FOUND, apply.ErrMemberNotFound},
	{peerpb.ForwardRefused_MEMBER_EXISTS, apply.ErrMemberIDExists},
	{peerpb.ForwardRefused_PEER_URL_EXISTS, apply.ErrPeerURLExists},
	{peerpb.ForwardRefused_NOT_LEARNER, apply.ErrNotLearner},
	{peerpb.ForwardRefused_TOO_MANY_LEARNERS, ErrTooManyLearners},
	{peerpb.ForwardRefused_OLD_MEMBERS, ErrOldMembers},
	{peerpb.ForwardRefused_OLD_MEMBERS, ErrOldForUsers},
	{peerpb.ForwardRefused_OLD_MEMBERS, ErrOldForCompression},
}

func reasonOf(err error) peerpb.ForwardRefused_Reason {
	for _, r := range refusals {
		if errors.Is(err, r.err) {
			return r.reason
		}
	}
	return peerpb.ForwardRefused_UNHEALTHY
}

// refusalOf is the inverse of reasonOf, for a request. A reason that this build does not know comes from a later one: the command did nothing.
func refusalOf(reason peerpb.ForwardRefused_Reason, request []byte) error {
	if reason == peerpb.ForwardRefused_OLD_MEMBERS {
		return tooNew(request)
	}
	if reason == peerpb.ForwardRefused_UNHEALTHY && apply.EnablesCompression(request) {
		return ErrDownForCompression
	}
	for _, r := range refusals {
		if r.reason == reason {
			return r.err
		}
	}
	return ErrTooManyRequests
}
