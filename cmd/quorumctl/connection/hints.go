package connection

import (
	"context"
	"errors"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	texts "github.com/quorumkv/quorumkv/internal/cli/hints"
)

// advice maps an error of the API to what the user can do about it. The first match counts.
var advice = []struct {
	err  error
	hint string
}{
	{clientv3.ErrNoAvailableEndpoints, "specify at least one server, for example --endpoints " + program.DefaultEndpoint},
	{rpctypes.ErrEmptyKey, "a key must not be empty; for all keys, use \"\" --prefix"},
	{rpctypes.ErrKeyNotFound, "--ignore-value and --ignore-lease need an existing key; put the key without these flags first"},
	{rpctypes.ErrLeaseNotFound, "the lease does not exist or has expired; `quorumctl lease list` shows the active leases"},
	{rpctypes.ErrLeaseTTLTooLarge, "the maximum TTL is 9000000000 seconds"},
	{rpctypes.ErrCompacted, "that revision has been compacted; `quorumctl get KEY -w fields` shows the current revision"},
	{rpctypes.ErrFutureRev, "that revision does not exist yet; `quorumctl get KEY -w fields` shows the current revision"},
	{rpctypes.ErrDuplicateKey, "one transaction may change a key only once on each branch"},
	{rpctypes.ErrTooManyOps, "split the transaction, or raise --max-txn-ops on the servers"},
	{rpctypes.ErrRequestTooLarge, "split the value, or raise --max-request-bytes on the servers"},
	{rpctypes.ErrNoSpace,
		"delete keys and compact, free disk space on the members, or raise --quota-backend-bytes on the servers"},
	{rpctypes.ErrTooManyRequests, "the servers are overloaded; try again in a moment"},
	{rpctypes.ErrNotLeader, "the leader has changed; try again"},
	{rpctypes.ErrBadLeaderTransferee, "the target is unknown, is a learner, or was just added and has not caught up; see IS LEARNER in " +
		"`quorumctl endpoint status --cluster -w table`"},
	{rpctypes.ErrMemberNotFound, "`quorumctl member list` shows the member IDs"},
	{rpctypes.ErrMemberBadURLs, "use comma-separated URLs such as http://10.0.0.4:2380"},
	{rpctypes.ErrPeerURLExist, "another member has this peer URL; `quorumctl member list` shows the peer URLs"},
	{rpctypes.ErrMemberNotLearner, "that member is already a voting member"},
	{rpctypes.Error(rpctypes.ErrGRPCLearnerNotReady), "the learner is down or has not caught up with the leader yet; try " +
		"again in a moment"},
	{rpctypes.Error(rpctypes.ErrGRPCUnhealthy), "too few voting members would be up and caught up after the change; start the members " +
		"that are down (see `quorumctl endpoint status --cluster -w table`)"},
	{rpctypes.ErrMemberNotEnoughStarted, "the only voting member cannot be removed; to shut down the cluster, stop that member's process"},
	{rpctypes.ErrInvalidDowngradeTargetVersion, "etcd downgrades one minor version at a time, and QuorumKV does not support this " +
		"command; to move the data to an older etcd, save it with `quorumctl snapshot save FILE` and restore it there"},
	{rpctypes.ErrWrongDowngradeVersionFormat, "specify an etcd version, such as 3.6"},
	{rpctypes.ErrNoLeader, leaderHint},
	{rpctypes.ErrLeaderChanged, "a new leader was elected; try again"},
	{rpctypes.ErrTimeout, leaderHint},
	{rpctypes.ErrTimeoutDueToLeaderFail, leaderHint},
	{rpctypes.ErrTimeoutDueToConnectionLost, leaderHint},
	{rpctypes.ErrStopped, "that server is stopping; try another with --endpoints"},
	{rpctypes.Error(rpctypes.ErrGRPCNotSupportedForLearner),
		"that server is a learner; read with --consistency s, or use a voting member"},
	{rpctypes.ErrUserEmpty, "authentication is enabled; log in with --user name:password"},
	{rpctypes.ErrAuthFailed, "check --user and --password"},
	{rpctypes.ErrPermissionDenied, "the user does not have the required permission; log in as another user with --user or --cert"},
	{rpctypes.ErrRootUserNotExist, "authentication requires the root user; run `quorumctl user add root`, then try again"},
	{rpctypes.ErrUserAlreadyExist, "`quorumctl user passwd NAME` changes a password, and `quorumctl user list` shows all users"},
	{rpctypes.ErrUserNotFound, "`quorumctl user list` shows the users, and `quorumctl user add NAME` creates one"},
	{rpctypes.ErrRoleAlreadyExist, "`quorumctl role get NAME` shows the role's permissions"},
	{rpctypes.ErrRoleNotFound, "`quorumctl role list` shows the roles, and `quorumctl role add NAME` creates one"},
	{rpctypes.ErrRoleEmpty, "specify a role name: quorumctl role add NAME"},
	{rpctypes.ErrRoleNotGranted, "`quorumctl user get NAME` shows the roles of a user"},
	{rpctypes.ErrPermissionNotGranted, "specify the keys exactly as they were granted, including --prefix or --from-key; `quorumctl " +
		"role get NAME` shows them"},
	{rpctypes.ErrInvalidAuthMgmt, "the root user and its root role are required while authentication is enabled; disable it first with " +
		"`quorumctl auth disable`"},
	{rpctypes.ErrAuthOldRevision, "users or roles changed during the request; try again"},
	{rpctypes.ErrInvalidAuthToken, "the token is wrong or has expired; log in again. With JWT, all members need the same keys (--auth-token)"},
}

const leaderHint = texts.Majority + "; see `quorumctl endpoint status --cluster -w table`"

// hints says what to do about err, an error of the client library.
func hints(err error, r reach) []string {
	for _, a := range advice {
		if errors.Is(err, a.err) || strings.HasSuffix(err.Error(), "desc = "+a.err.Error()) { // a rejected watch has only the text
			if a.hint == leaderHint && len(r.endpoints) > 1 {
				return r.explain() // one endpoint may lack what the others have
			}
			return []string{a.hint}
		}
	}
	switch {
	case strings.Contains(err.Error(), rpctypes.ErrorDesc(rpctypes.ErrGRPCTimeoutWaitAppliedIndex)):
		return r.explain()
	case needsTLS(err):
		return []string{"pass the server's CA certificate with --cacert and, if the server requires mTLS, a client certificate with " +
			"--cert and --key"}
	case strings.Contains(err.Error(), "too many connections"):
		return []string{"close idle clients of this member, or try another endpoint"}
	case errors.Is(err, context.DeadlineExceeded), status.Code(err) == codes.DeadlineExceeded,
		status.Code(err) == codes.Unavailable:
		return r.explain()
	case strings.Contains(err.Error(), "leader transfer took too long"):
		return []string{"the target member did not take over: it is down, partitioned or far behind, or another transfer was in " +
			"progress; see `quorumctl endpoint status --cluster -w table`"}
	case strings.Contains(err.Error(), "message recv limit"):
		return []string{"--max-recv-bytes must not be smaller than --max-request-bytes"}
	case strings.Contains(err.Error(), "unexpected HTTP status code"):
		return []string{"the response came from a proxy or another service, not from a gRPC server; check --endpoints and HTTPS_PROXY"}
	case status.Code(err) == codes.Unimplemented && strings.Contains(err.Error(), "RangeStream does not support"):
		return []string{"--stream reads in key order only; omit it, or omit the flags for sort order and revisions"}
	case status.Code(err) == codes.Unimplemented && strings.Contains(err.Error(), "RangeStream"):
		return []string{"--stream needs a server of version 3.7 or newer; omit the flag"}
	case status.Code(err) == codes.Unimplemented && strings.Contains(err.Error(), "unknown service etcdserverpb."):
		return []string{"the endpoint is not a client port, and may be a member's peer port; check --endpoints"}
	case status.Code(err) == codes.Unimplemented && strings.Contains(err.Error(), "users and roles are not available"):
		return []string{"any client that can connect can read and write all keys; let the members listen only on 127.0.0.1 or a " +
			"private network, or put an authenticating proxy in front of them"}
	case strings.Contains(err.Error(), "password length exceeds 72 bytes"):
		return []string{"use a shorter password"}
	case status.Code(err) == codes.Unimplemented:
		return []string{"the server does not support this request; `quorumctl endpoint status` shows its version"}
	case status.Code(err) == codes.ResourceExhausted && strings.Contains(err.Error(), "larger than max"): // gRPC's words
		return []string{"the message exceeds a size limit; see --max-request-bytes and --max-recv-bytes"}
	}
	return nil
}

// needsTLS says whether a member refused a request because it came without TLS.
func needsTLS(err error) bool { return strings.Contains(err.Error(), "this address speaks TLS only") }

// outcomeOpen says whether a write that failed with err may have been made all the same.
func outcomeOpen(err error) bool {
	for _, e := range []error{context.DeadlineExceeded, context.Canceled, rpctypes.ErrTimeout, rpctypes.ErrTimeoutDueToLeaderFail,
		rpctypes.ErrTimeoutDueToConnectionLost, rpctypes.ErrLeaderChanged, rpctypes.ErrStopped} {
		if errors.Is(err, e) {
			return true
		}
	}
	_, known := errors.AsType[rpctypes.EtcdError](err)
	return !known && isTransient(err)
}

// lastFailure remembers the newest raw error of a call. The client library replaces it by "context deadline exceeded"
// when time runs out, and with it the reason why no connection could be made.
type lastFailure struct {
	mu  sync.Mutex
	err error // guarded by mu
}

func (l *lastFailure) unary(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn,
	invoke grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoke(ctx, method, req, reply, cc, opts...)
	l.set(err)
	return err
}

func (l *lastFailure) stream(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string,
	open grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	s, err := open(ctx, desc, cc, method, opts...)
	l.set(err)
	return s, err
}

func (l *lastFailure) set(err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.err = err
}

func (l *lastFailure) text() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.err == nil {
		return ""
	}
	return status.Convert(l.err).Message()
}

// neverSent says whether the call ended before there was a connection to send it on.
func (l *lastFailure) neverSent() bool {
	return strings.Contains(l.text(), "latest balancer error") || strings.Contains(l.text(), "connections to become ready")
}
