package kubernetes

import (
	"context"
	"errors"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// patience is for what takes seconds on an idle machine.
	patience = time.Minute
	// testTimeout is far above the minute and a half that the test takes.
	testTimeout = 5 * time.Minute
	// unreadyLimit is above the time that an election takes on a busy machine.
	unreadyLimit = 5 * time.Second
)

// TestMembersExchanged: an API server goes on while each member below it is upgraded and killed, and one loses its disk and is replaced.
// Every acknowledged object is there at the end, and every watch got every event once.
func TestMembersExchanged(t *testing.T) {
	old, err := cluster.Released(cluster.PreviousRelease)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skipf("%v: the previous release cannot be built", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	seed := testkit.Seed(t)

	keys := newPKI(t)
	c := cluster.Start(t, keys.cluster(old.Server))
	server := keys.apiServer(c)
	clients, err := kubernetes.NewForConfig(server.Client())
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var running sync.WaitGroup
	var followers []*follower
	var caches []*informer
	for range 3 {
		followers = append(followers, startFollower(ctx, t, clients, &running))
		caches = append(caches, startInformer(t, clients))
	}
	probe := startProbe(t, server)
	load := startLoad(t, clients, 8, seed)
	load.await(300)

	begin := time.Now()
	stage := func(what string) {
		t.Logf("%5.1f s: %s; %d writes, %v without one at most, %v without being ready", time.Since(begin).Seconds(), what,
			load.acked.Load(), load.longestPause().Round(time.Millisecond), probe.longest().Round(time.Millisecond))
	}
	for _, i := range append(c.Followers(), c.Leader()) {
		n := c.Nodes[i]
		n.Stop()
		load.await(100)
		n.Use(cluster.QuorumKV(t))
		n.Restart()
		c.Revision(i)
		load.await(100)
		stage(n.Name + " was upgraded")
	}
	for _, i := range append(c.Followers(), c.Leader()) {
		n := c.Nodes[i]
		n.Kill()
		load.await(100)
		n.Restart()
		c.Revision(i)
		load.await(100)
		stage(n.Name + " was killed and started again")
	}
	lost := c.Nodes[c.Leader()]
	lost.Kill()
	load.await(100)
	lost.Wipe()
	lost.Set("--join="+c.Nodes[c.Leader()].ClientURL(), "--replace=true")
	lost.Restart()
	awaitVoters(t, c)
	load.await(300)
	stage(lost.Name + " lost its disk and was replaced")

	load.stop()
	if _, err := clients.CoreV1().ConfigMaps(namespace).Create(ctx,
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: mark}}, metav1.CreateOptions{}); err != nil {
		t.Fatal(err)
	}
	running.Wait() // for the followers, which end with the mark
	if longest := probe.longest(); longest > unreadyLimit {
		t.Errorf("the API server was not ready for %v", longest)
	}
	for i, f := range followers {
		if err := f.judge(load); err != nil {
			t.Errorf("watch %d: %v", i, err)
		}
		t.Logf("watch %d had to list again %d times", i, len(f.gaps))
	}
	for i, cached := range caches {
		cached.judge(t, i, load)
	}
	fresh, err := clients.CoreV1().ConfigMaps(namespace).List(ctx, metav1.ListOptions{LabelSelector: writerMark})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "the list at the end", fresh.Items, load.live())

	// Without a majority the API server is not ready, and it recovers by itself.
	dead := c.Followers()
	for _, i := range dead {
		c.Nodes[i].Kill()
	}
	awaitReady(t, server, false)
	for _, i := range dead {
		c.Nodes[i].Restart()
	}
	awaitReady(t, server, true)
	server.Signal(unix.SIGKILL) // it writes now and then by itself
	server.AwaitExit(patience)
	c.AwaitEqual()
	t.Logf("%d writes were acknowledged, %d attempts repeated, %d objects are left", load.acked.Load(), load.retried.Load(), len(fresh.Items))
}
