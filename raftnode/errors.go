package raftnode

import "errors"

// What a client request can end with when it was not executed, or when nobody can say whether it was. The server maps
// them to etcd's texts and codes in one table.
var (
	// ErrNoLeader: the request asked for a leader and there is none right now.
	ErrNoLeader = errors.New("no leader")
	// ErrTimeout: no answer within the request timeout; a write may still take effect.
	ErrTimeout = errors.New("request timed out")
	// ErrTimeoutLeaderLost is ErrTimeout while the leader changed.
	ErrTimeoutLeaderLost = errors.New("request timed out, possibly due to previous leader failure")
	// ErrTimeoutConnectionLost is ErrTimeout while the leader, or for the leader a quorum, was not heard.
	ErrTimeoutConnectionLost = errors.New("request timed out, possibly due to connection lost")
	// ErrTooManyRequests: refused before it was proposed; it will not take effect.
	ErrTooManyRequests = errors.New("too many requests")
	// ErrNoSpace: refused before it was proposed, the store's quota or the disk of a member is used up.
	ErrNoSpace = errors.New("database space exceeded")
	// ErrTooLarge: refused before it was proposed, the encoded request is over the limit.
	ErrTooLarge = errors.New("request is too large")
	// ErrUnhealthy: refused, for too few of the voters that the change of members leaves are alive.
	ErrUnhealthy = errors.New("unhealthy cluster")
	// ErrOldMembers: refused, for a live member would not understand it.
	ErrOldMembers = errors.New("membership changes require all members to run this version: upgrade the other members first")
	// ErrOldForUsers is ErrOldMembers for what is about users and roles.
	ErrOldForUsers = errors.New("users and roles require all members to run this version: upgrade the other members first")
	// ErrOldForCompression is ErrOldMembers for enabling compression.
	ErrOldForCompression = errors.New("compression requires all members to run a version that supports it: upgrade the outdated members first")
	// ErrDownForCompression: refused, because a member is down and might return with a version that does not support compression.
	ErrDownForCompression = errors.New("compression requires all members to be running: start the unreachable members first")
	// ErrLearnerNotReady: refused, the learner does not have yet what the others have.
	ErrLearnerNotReady = errors.New("can only promote a learner member which is in sync with leader")
	// ErrTooManyLearners: refused, there are as many as may be.
	ErrTooManyLearners = errors.New("too many learner members in cluster")
	// ErrRemoved: this member was removed from the cluster.
	ErrRemoved = errors.New("removed from the cluster")
	// ErrStopped: the node is stopping or has failed; a write may still take effect.
	ErrStopped = errors.New("server stopped")
	// ErrNotReady: the node has not yet applied what it knew before its restart.
	ErrNotReady = errors.New("member has not caught up since its restart")
	// ErrNotLeader: the call is for the leader only.
	ErrNotLeader = errors.New("not leader")
	// ErrBadTransferee: leadership can only go to another voter of this cluster.
	ErrBadTransferee = errors.New("bad leader transferee")
	// ErrTransferTimeout: the chosen node did not take over in time.
	ErrTransferTimeout = errors.New("leader transfer took too long")
)
