package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// stopBehind stops a member that has the value "old" for the key "primary", and then sets the key to "new".
func stopBehind(t *testing.T, c *cluster.Cluster, member int) {
	t.Helper()
	_, err := c.Client(member).Put(t.Context(), "primary", "old")
	testkit.Must(t, err)
	c.Nodes[member].Stop()
	_, err = c.Client(0).Put(t.Context(), "primary", "new")
	testkit.Must(t, err)
}

// startUntilAlive starts a member, and waits until it has replayed its WAL.
func startUntilAlive(t *testing.T, n *cluster.Node) {
	t.Helper()
	n.Start()
	awaitBody(t, n, "/livez", "^ok")
}

func readPrimary(ctx context.Context, client *clientv3.Client) (string, error) {
	r, err := client.Get(ctx, "primary", clientv3.WithSerializable())
	if err != nil || len(r.Kvs) == 0 {
		return "", err
	}
	return string(r.Kvs[0].Value), nil
}

func TestRestartedMemberServesNoOldData(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	for _, role := range []string{"voter", "learner"} {
		t.Run(role, func(t *testing.T) {
			t.Parallel()
			c, member := cluster.Start(t, cluster.Config{}), 2
			if role == "learner" {
				member = len(c.Nodes)
				c.Add("--join="+c.Nodes[0].ClientURL(), "--observer=true").Restart()
			}
			n, client := c.Nodes[member], c.Client(member)
			stopBehind(t, c, member)
			c.KillAll()
			startUntilAlive(t, n)

			ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
			defer cancel()
			read, event := make(chan string, 1), make(chan string, 1)
			go func() { read <- fmt.Sprint(readPrimary(ctx, client)) }()
			created := make(chan struct{})
			go func() {
				events := client.Watch(ctx, "primary", clientv3.WithCreatedNotify())
				<-events
				close(created)
				if r := <-events; len(r.Events) > 0 {
					event <- string(r.Events[0].Kv.Value)
				}
				close(event)
			}()
			checkOperatorAccess(t, n)
			select {
			case got := <-read:
				t.Fatalf("without a quorum, the restarted member served %s", got)
			case <-created:
				t.Fatal("without a quorum, the restarted member created a watch")
			default:
			}

			c.StartAll()
			if got := <-read; got != "new<nil>" {
				t.Errorf("the waiting read returned %s", got)
			}
			<-created
			_, err := client.Put(ctx, "primary", "next")
			testkit.Must(t, err)
			if got := <-event; got != "next" {
				t.Errorf("the first event of the waiting watch has the value %q", got)
			}
		})
	}
}

// checkOperatorAccess checks the probes and quorumctl on a member that has not caught up.
func checkOperatorAccess(t *testing.T, n *cluster.Node) {
	t.Helper()
	for path, passes := range map[string]bool{"/health?serializable=true": true, "/readyz/serving": false, "/readyz/serializable_read": false} {
		if body, err := n.Get(path); passes != (err == nil) {
			t.Errorf("%s: %v: %s", path, err, body)
		}
	}
	ctl := func(args ...string) cluster.Result {
		return cluster.Run(t, cluster.Quorumctl(t), append(args, "--endpoints="+n.ClientURL(), "--command-timeout=1m"), testkit.Timeout)
	}
	for _, stream := range []string{"--stream=false", "--stream=true"} {
		r := ctl("get", "primary", "--consistency=s", "--print-value-only", stream)
		if r.Code != 0 || r.Stdout != "old\n" || !strings.Contains(r.Stderr, "has not caught up") {
			t.Errorf("quorumctl get %s: %+v", stream, r)
		}
	}
	for _, args := range [][]string{{"endpoint", "status"}, {"endpoint", "hashkv"}, {"member", "list", "--consistency=s"}, {"defrag"}} {
		if r := ctl(args...); r.Code != 0 {
			t.Errorf("quorumctl %v: %+v", args, r)
		}
	}
}

func TestServeBeforeCatchUpFlag(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{Flags: []string{"--serve-before-catch-up"}})
	stopBehind(t, c, 2)
	c.KillAll()
	startUntilAlive(t, c.Nodes[2])
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	if got, err := readPrimary(ctx, c.Client(2)); got != "old" {
		t.Errorf("read %q: %v", got, err)
	}
}

// A member returns, but its peers cannot reach it. A Go client with all endpoints must not notice, even if its
// handshake is not held.
func TestGoClientAvoidsMemberThatCannotCatchUp(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.Start(t, cluster.Config{})
	stopBehind(t, c, 2)
	c.Nodes[2].Set(fmt.Sprintf("--listen-peer-urls=http://127.0.0.1:%d", cluster.ReservePort(t)))
	startUntilAlive(t, c.Nodes[2])
	var clients []*clientv3.Client
	for _, options := range [][]grpc.DialOption{nil, {apiext.WithEarlyHandshake()}} {
		client, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints(), DialOptions: options, Logger: zap.NewNop()})
		testkit.Must(t, err)
		defer client.Close()
		clients = append(clients, client)
	}

	// The rounds outlast the grace period in which a member without a leader accepts the calls that require one.
	for round, start := 0, time.Now(); round < 40 || time.Since(start) < 4*time.Second; round++ {
		client := clients[round%len(clients)]
		ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
		if got, err := readPrimary(ctx, client); got != "new" {
			t.Fatalf("round %d: read %q: %v", round, got, err)
		}
		watcher := clientv3.NewWatcher(client) // with a stream of its own
		watches := []clientv3.WatchChan{
			watcher.Watch(ctx, "round", clientv3.WithCreatedNotify()),
			watcher.Watch(clientv3.WithRequireLeader(ctx), "round", clientv3.WithCreatedNotify()),
		}
		put, err := client.Put(ctx, "round", fmt.Sprint(round))
		testkit.Must(t, err)
		for _, events := range watches {
			for seen := int64(0); seen < put.Header.Revision; {
				r, open := <-events
				if !open || r.Err() != nil {
					t.Fatalf("round %d: a watch ended: %v", round, r.Err())
				}
				seen = r.Header.Revision
			}
		}
		testkit.Must(t, watcher.Close())
		cancel()
	}
	c.Nodes[2].AwaitMetric("quorumkv_client_redirects_total", func(count float64) bool { return count > 0 })
}

// The first catch-up must not depend on a write that a full disk rejects.
func TestRestartOfAllMembersWithFullVolumes(t *testing.T) {
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{})
	for _, n := range c.Nodes {
		mountVolume(t, n.Dir)
	}
	c.StartAll()
	_, err := c.Client().Put(t.Context(), "primary", "new")
	testkit.Must(t, err)
	var fillers []string
	for _, n := range c.Nodes {
		fillers = append(fillers, fillVolume(t, n.Dir))
	}
	testkit.Eventually(t, "writes are refused", func() bool { return errors.Is(tryPut(c), rpctypes.ErrNoSpace) })

	c.KillAll()
	c.StartAll()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	for i, n := range c.Nodes {
		if got, err := readPrimary(ctx, c.Client(i)); got != "new" {
			t.Errorf("%s: read %q: %v", n.Name, got, err)
		}
		if r := <-c.Client(i).Watch(ctx, "primary", clientv3.WithRev(1)); len(r.Events) == 0 {
			t.Errorf("%s: the watch ended: %v", n.Name, r.Err())
		}
	}
	readAndDelete(t, c)
	for _, filler := range fillers {
		testkit.Must(t, os.Remove(filler))
	}
	testkit.Eventually(t, "writes are accepted", func() bool { return tryPut(c) == nil })
}
