package rpc

import (
	"context"
	"errors"
	"runtime/debug"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/token"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// errTransferTimeout is the one text of etcd's that its own package of texts does not have.
var errTransferTimeout = status.Error(codes.Unknown, "etcdserver: request timed out, leader transfer took too long")

// ErrStopping ends the open-ended calls of a member that stops. Its code is the one of a closed connection, after which clients resume their
// watches and keep-alives on another member.
var ErrStopping = status.Error(codes.Unavailable, "this member is stopping: use another member")

// statuses maps what a request can end with to what the client sees. Clients recognise an error by its text and decide
// by its code whether to try again, so both are part of the API.
//
// One of etcd's codes is not copied: its table names the client's "too many requests" where it needs the server's, and
// so sends it as Unknown.
var statuses = []struct{ err, status error }{
	{mvcc.ErrCompacted, rpctypes.ErrGRPCCompacted},
	{mvcc.ErrFutureRevision, rpctypes.ErrGRPCFutureRev},
	{backend.ErrDamaged, rpctypes.ErrGRPCCorrupt},

	{apply.ErrLeaseNotFound, rpctypes.ErrGRPCLeaseNotFound},
	{apply.ErrLeaseExists, rpctypes.ErrGRPCLeaseExist},
	{apply.ErrKeyNotFound, rpctypes.ErrGRPCKeyNotFound},
	{apply.ErrMemberNotFound, rpctypes.ErrGRPCMemberNotFound},
	{apply.ErrNotMember, rpctypes.ErrGRPCStopped},
	{apply.ErrMemberIDExists, rpctypes.ErrGRPCMemberExist},
	{apply.ErrPeerURLExists, rpctypes.ErrGRPCPeerURLExist},
	{apply.ErrNotLearner, rpctypes.ErrGRPCMemberNotLearner},
	{apply.ErrLastVoter, rpctypes.ErrGRPCMemberNotEnoughStarted},
	{apply.ErrNoName, rpctypes.ErrGRPCUserEmpty},
	{apply.ErrOldProof, rpctypes.ErrGRPCInvalidAuthToken},
	{token.ErrInvalid, rpctypes.ErrGRPCInvalidAuthToken},
	{token.ErrUnknownKey, rpctypes.ErrGRPCInvalidAuthToken},
	{apply.ErrPermissionDenied, rpctypes.ErrGRPCPermissionDenied},
	{auth.ErrRootUserNotExist, rpctypes.ErrGRPCRootUserNotExist},
	{auth.ErrRootRoleNotExist, rpctypes.ErrGRPCRootRoleNotExist},
	{auth.ErrUserEmpty, rpctypes.ErrGRPCUserEmpty},
	{auth.ErrUserAlreadyExist, rpctypes.ErrGRPCUserAlreadyExist},
	{auth.ErrUserNotFound, rpctypes.ErrGRPCUserNotFound},
	{auth.ErrRoleNotGranted, rpctypes.ErrGRPCRoleNotGranted},
	{auth.ErrRoleEmpty, rpctypes.ErrGRPCRoleEmpty},
	{auth.ErrRoleAlreadyExist, rpctypes.ErrGRPCRoleAlreadyExist},
	{auth.ErrRoleNotFound, rpctypes.ErrGRPCRoleNotFound},
	{auth.ErrPermissionNotGiven, rpctypes.ErrGRPCPermissionNotGiven},
	{auth.ErrPermissionNotGranted, rpctypes.ErrGRPCPermissionNotGranted},
	{auth.ErrInvalidAuthMgmt, rpctypes.ErrGRPCInvalidAuthMgmt},
	// Executed or not: the window no longer knows.
	{apply.ErrDuplicate, rpctypes.ErrGRPCTimeout},

	{raftnode.ErrNoLeader, rpctypes.ErrGRPCNoLeader},
	{raftnode.ErrTimeout, rpctypes.ErrGRPCTimeout},
	{raftnode.ErrTimeoutLeaderLost, rpctypes.ErrGRPCTimeoutDueToLeaderFail},
	{raftnode.ErrTimeoutConnectionLost, rpctypes.ErrGRPCTimeoutDueToConnectionLost},
	{raftnode.ErrTooManyRequests, rpctypes.ErrGRPCRequestTooManyRequests},
	{raftnode.ErrNoSpace, rpctypes.ErrGRPCNoSpace},
	{raftnode.ErrTooLarge, rpctypes.ErrGRPCRequestTooLarge},
	{raftnode.ErrStopped, rpctypes.ErrGRPCStopped},
	{raftnode.ErrRemoved, rpctypes.ErrGRPCStopped},
	{raftnode.ErrUnhealthy, rpctypes.ErrGRPCUnhealthy},
	{raftnode.ErrLearnerNotReady, rpctypes.ErrGRPCLearnerNotReady},
	{raftnode.ErrTooManyLearners, rpctypes.ErrGRPCTooManyLearners},
	{raftnode.ErrNotLeader, rpctypes.ErrGRPCNotLeader},
	{raftnode.ErrBadTransferee, rpctypes.ErrGRPCBadLeaderTransferee},
	{raftnode.ErrTransferTimeout, errTransferTimeout},

	// Another member can answer, hence Unavailable.
	{raftnode.ErrNotReady, rpctypes.ErrGRPCTimeoutWaitAppliedIndex},
}

// ToStatus returns err in the form in which it goes to the client.
func ToStatus(err error) error {
	if err == nil {
		return nil
	}
	// The client's own deadline, or its going away, keeps the plain text that every gRPC client knows.
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) {
		return status.FromContextError(err).Err()
	}
	// These errors name the members, and have no counterpart in etcd.
	if errors.Is(err, raftnode.ErrOldMembers) || errors.Is(err, raftnode.ErrOldForUsers) || errors.Is(err, raftnode.ErrOldForCompression) ||
		errors.Is(err, raftnode.ErrDownForCompression) {
		return status.Error(codes.FailedPrecondition, "etcdserver: "+err.Error())
	}
	for _, s := range statuses {
		if errors.Is(err, s.err) {
			return s.status
		}
	}
	if _, ok := status.FromError(err); ok {
		return err
	}
	return status.Error(codes.Unknown, err.Error())
}

// ErrorText is the text that a client would see, for places that show no code.
func ErrorText(err error) string { return rpctypes.ErrorDesc(ToStatus(err)) }

// ErrPanic is all that a client learns about a panic in its request. The server log has the rest.
var ErrPanic = status.Error(codes.Internal, "internal error")

// Recover must be deferred. It turns a panic in one request into ErrPanic, so that other requests go on. Handlers change no shared
// state: the Raft loop and its lanes do, and a panic there ends the process.
func Recover(logger hclog.Logger, method string, err *error) {
	if p := recover(); p != nil {
		logger.Error("request panicked", "method", method, "panic", p, "stack", string(debug.Stack()))
		*err = ErrPanic
	}
}

// Recovering runs f under Recover. It is for the goroutines that a handler starts.
func Recovering(logger hclog.Logger, method string, f func() error) (err error) {
	defer Recover(logger, method, &err)
	return f()
}
