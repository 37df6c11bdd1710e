package kubernetes

import (
	"context"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/e2e/haproxy"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

// apiServerPing is the silence after which kube-apiserver pings a member. Without a proxy, it cannot leave a frozen member earlier.
const apiServerPing = 30 * time.Second

// An API server with mTLS behind deploy's HAProxy serves while a member is frozen. Each member takes a turn, so that the fault hits both
// the leader and the member that feeds the watch cache.
func TestFrozenMemberBehindHAProxy(t *testing.T) {
	haproxy.Require(t)
	ca := mtls.NewCA(t)
	security, flags := ca.Client("apiserver")
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Secure: true, TLS: security, NodeFlags: func(name string) []string {
		return append(ca.MemberFlags(name, "127.0.0.1"), haproxy.MemberFlag(t, "127.0.0.1"))
	}})
	files := map[string]string{}
	for _, flag := range flags {
		name, path, _ := strings.Cut(flag, "=")
		files[name] = path
	}
	proxy := haproxy.Start(t, haproxy.Serving, c.Nodes)
	server := apiserver.Start(t, apiserver.Config{Endpoints: proxy.Endpoints, CA: files["--cacert"], Cert: files["--cert"], Key: files["--key"]})
	clients := kubernetes.NewForConfigOrDie(server.Client())
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var running sync.WaitGroup
	watcher, cached := startFollower(ctx, t, clients, &running), startInformer(t, clients)
	load := startLoad(t, clients, 2, testkit.Seed(t))
	load.await(50)

	for _, i := range append(c.Followers(), c.Leader()) {
		n, begin := c.Nodes[i], time.Now()
		n.Pause()
		awaitServing(t, clients)
		took := time.Since(begin)
		t.Logf("served %v after %s froze", took.Round(time.Millisecond), n.Name)
		if took >= apiServerPing {
			t.Errorf("the proxy did not move the API server from %s", n.Name)
		}
		timelimit.Check(t, "serving without "+n.Name, took, 3*time.Second+attemptTimeout)
		load.await(200)
		awaitReady(t, server, true)
		n.Continue()
		c.AwaitHealthy()
	}

	load.stop()
	_, err := load.maps.Create(ctx, configMap(mark), metav1.CreateOptions{})
	testkit.Must(t, err)
	running.Wait()
	testkit.Must(t, watcher.judge(load))
	cached.judge(t, 0, load)
	t.Logf("%d writes were acknowledged, %d attempts repeated; the watch listed again %d times",
		load.acked.Load(), load.retried.Load(), len(watcher.gaps))
}
