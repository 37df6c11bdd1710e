package server

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestWhichWatchesMove(t *testing.T) {
	t.Parallel()
	// "put" writes the watched key, "event" also receives the change, and "other" writes another key.
	for script, moves := range map[string]bool{
		"watch":                   true,
		"put other watch":         true,
		"put watch":               false, // the client would get the put
		"put watch-deletes":       true,
		"put watch-next":          true,
		"put watch event":         true,
		"put watch-next watch":    false,
		"watch other compact":     false,
		"watch other announce":    false,
		"watch event compact":     true,
		"watch event other other": true,

		"watch other compact event":                true,
		"watch event other compact":                false,
		"watch-deletes put put compact":            false,
		"watch event progress":                     false, // an old client would get the event again
		"put watch-next progress":                  false,
		"watch event other progress":               true,
		"watch progress event compact":             true,
		"watch other compact other progress":       true,
		"watch other progress other other compact": false,

		"watch-notify other compact other":       true,
		"watch-notify other compact":             false,
		"watch-notify watch other compact other": false,

		"login watch event":        false,
		"login leader watch event": true,

		"login leader watch event stale-users": false,
		"watch event stale-users":              true,
		"watch event old-peer":                 false,
		"watch event isolated":                 false,
		"watch-notify isolated":                false,
	} {
		t.Run(script, func(t *testing.T) {
			if got := watchMoves(t, script); got != moves {
				t.Errorf("moved: %t", got)
			}
		})
	}
}

func watchMoves(t *testing.T, script string) bool {
	n, e := serveUsers(t)
	root, ctx, key := e.as(t, "root"), testContext(t), []byte("k")
	must := func(_ any, err error) { t.Helper(); testkit.Must(t, err) }
	redirector := failover.NewRedirector(nil)
	e.api.watches.Redirector = redirector
	moves := e.api.moves
	moves.ElectionTimeout = time.Hour
	moves.AskMajority = func(ctx context.Context, r *peerpb.PingRequest) []*peerpb.PingResponse {
		peer := moves.Respond(ctx, r)
		switch {
		case strings.Contains(script, "isolated"):
			return nil
		case strings.Contains(script, "old-peer"):
			peer.Reset()
		case strings.Contains(script, "stale-users"):
			peer.AuthRevision++
		}
		return []*peerpb.PingResponse{moves.Respond(ctx, r), peer}
	}
	caller := ctx
	if strings.Contains(script, "login") {
		caller = tokenFor(t, e.dial(t), "root")
	} else {
		must(root.AuthDisable(ctx))
	}
	if strings.Contains(script, "leader") {
		caller = clientv3.WithRequireLeader(caller)
	}
	stream, err := pb.NewWatchClient(e.dial(t)).Watch(metadata.AppendToOutgoingContext(caller, rpctypes.MetadataClientAPIVersionKey, "3.4"))
	testkit.Must(t, err)
	exchange := func(r *pb.WatchRequest) { request(t, stream, r); must(stream.Recv()) }
	for step := range strings.FieldsSeq(script) {
		switch revision := n.View().KV.Revision(); step {
		case "watch":
			exchange(create(&pb.WatchCreateRequest{Key: key}))
		case "watch-next":
			exchange(create(&pb.WatchCreateRequest{Key: key, StartRevision: revision + 1}))
		case "watch-notify":
			exchange(create(&pb.WatchCreateRequest{Key: key, ProgressNotify: true}))
		case "watch-deletes":
			exchange(create(&pb.WatchCreateRequest{Key: key, Filters: []pb.WatchCreateRequest_FilterType{pb.WatchCreateRequest_NOPUT}}))
		case "progress":
			exchange(askProgress)
		case "put", "event":
			if must(root.Put(ctx, "k", "")); step == "event" {
				must(stream.Recv())
			}
		case "other":
			must(root.Put(ctx, "other", ""))
		case "compact":
			must(root.Compact(ctx, revision))
		case "announce":
			moves.AnnounceCompaction(ctx, revision)
		}
	}
	n.change(impair)
	redirector.Observe(time.Now(), true)
	// The stream chooses at random between the eviction and its next reply.
	for range 32 {
		_ = stream.Send(create(&pb.WatchCreateRequest{StartRevision: -1})) // Recv returns the reason of a failure
		if r, err := stream.Recv(); errors.Is(err, apiext.ErrRedirect) {
			return true
		} else if !r.GetCreated() && (err != nil || !strings.HasPrefix(script, "watch-notify other")) {
			t.Fatalf("unrequested response: %v, %v", r, err)
		}
	}
	return false
}

func TestCompactionWaitsForMovingWatches(t *testing.T) {
	n := newSoloNode(t)
	n.change(impair)
	synctest.Test(t, func(t *testing.T) {
		voter := &failover.Moves{Node: n, ElectionTimeout: time.Second}
		member := func() *failover.Moves {
			return &failover.Moves{Node: n, ElectionTimeout: time.Second, AskMajority: func(ctx context.Context, r *peerpb.PingRequest) []*peerpb.PingResponse {
				return []*peerpb.PingResponse{voter.Respond(ctx, r)}
			}}
		}
		compact := func(ctx context.Context, want time.Duration) {
			t.Helper()
			start := time.Now()
			if member().AnnounceCompaction(ctx, 5); time.Since(start) != want {
				t.Errorf("waited for %v, want %v", time.Since(start), want)
			}
		}
		compact(t.Context(), 0)
		if p := member().Begin(); p.Compacted != 5 {
			t.Errorf("the permit %+v lacks the announced compaction", p)
		}
		hurried, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		compact(hurried, 750*time.Millisecond)
		compact(t.Context(), 2250*time.Millisecond)
		compact(t.Context(), 0)
	})
}

func TestOnlyLoginOfMovedWatchSkipsQuorum(t *testing.T) {
	t.Parallel()
	for _, deviation := range []string{"none", "no move", "expired", "stale users", "deadline", "plain"} {
		n := cutOffNode{newSoloNode(t)}
		n.change(impair)
		e, ctx := serve(t, n, testConfig()), asGoClient(t)
		moves, peer := e.api.moves, &peerpb.PingResponse{ResumableRevision: 1}
		moves.AskMajority = func(context.Context, *peerpb.PingRequest) []*peerpb.PingResponse { return []*peerpb.PingResponse{peer} }
		if moves.ElectionTimeout = time.Hour; deviation == "expired" {
			moves.ElectionTimeout = 0
		}
		if deviation == "stale users" {
			peer.AuthRevision = n.View().Auth.Revision + 1
		}
		if deviation != "no move" {
			moves.Begin()
		}
		if deviation != "deadline" {
			ctx = context.WithoutCancel(ctx)
		}
		if deviation != "plain" {
			ctx = clientv3.WithRequireLeader(ctx)
		}
		_, err := pb.NewAuthClient(e.dial(t)).Authenticate(ctx, &pb.AuthenticateRequest{Name: "root"})
		if decided := errors.Is(err, rpctypes.ErrGRPCAuthNotEnabled); decided != (deviation == "none") {
			t.Errorf("%s: the login ended with %v", deviation, err)
		}
	}
}
