package server

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/server/internal/failover"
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

		"watch other compact other progress refused": true,
		"watch other compact other progress watch":   false,

		"watch-notify other compact other":       true,
		"watch-notify other compact":             false,
		"watch-notify watch other compact other": false,

		"login watch event":        false,
		"login leader watch event": true,

		"isolated watch event":                  false,
		"isolated leader watch event":           true,
		"one-endpoint login leader watch event": false,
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
	redirector := failover.NewRedirector(time.Hour, nil)
	e.api.watches.Redirector = redirector
	e.api.watches.Condition = func() failover.Condition {
		if strings.Contains(script, "isolated") {
			return failover.Condition{State: failover.Isolated}
		}
		return failover.Condition{State: failover.CutOff}
	}
	e.api.watches.HasOtherEndpoint = func(context.Context) bool { return !strings.Contains(script, "one-endpoint") }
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
	refused := create(&pb.WatchCreateRequest{StartRevision: -1})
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
		case "refused":
			exchange(refused)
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
			redirector.Compacting(ctx, revision)
		}
	}
	now := time.Now()
	for hour := range time.Duration(5) {
		redirector.Observe(now.Add(hour*time.Hour), hour == 4, hour == 4)
	}
	// If all watchers accept progress notifications, the eviction sends one. A refused request that arrived first would suppress it.
	if strings.HasPrefix(script, "watch-notify other") {
		if r, err := stream.Recv(); err != nil || r.GetWatchId() != clientv3.InvalidWatchID || r.GetHeader().GetRevision() != n.View().KV.Revision() {
			t.Fatalf("want a progress notification: %v, %v", r, err)
		}
	}
	// The stream chooses at random between the eviction and its next reply.
	for range 32 {
		_ = stream.Send(refused) // Recv returns the reason of a failure
		if r, err := stream.Recv(); errors.Is(err, apiext.ErrRedirect) {
			return true
		} else if !r.GetCreated() {
			t.Fatalf("unrequested response: %v, %v", r, err)
		}
	}
	return false
}
