package kubernetes

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const drillToken = "of-the-tests"

func startWithDrills(t *testing.T, flags ...string) *cluster.Cluster {
	t.Helper()
	return cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t), Flags: append(flags, "--enable-drills", "--drills-token="+drillToken)})
}

// isolate cuts a member off from its peers, and waits until it has no leader. Clients still reach the member.
func isolate(t *testing.T, c *cluster.Cluster, member int) (heal func()) {
	t.Helper()
	set := func(links ...fault.Link) {
		testkit.Must(t, admin.SetFaults(t.Context(), c.Client(member).ActiveConnection(), drillToken, fault.Rules{Links: links}, testTimeout))
	}
	set(fault.Link{In: true, Out: true, Drop: 1})
	c.AwaitNoLeader(member)
	return func() {
		set()
		c.AwaitHealthy()
	}
}

func configMap(name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
}

// serves opens a watch, and then creates, reads and awaits 20 objects without a retry. An API server that still sends a third of its
// requests to an isolated member cannot complete that.
func serves(ctx context.Context, clients kubernetes.Interface) error {
	ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
	defer cancel()
	configMaps := clients.CoreV1().ConfigMaps(metav1.NamespacePublic)
	list, err := configMaps.List(ctx, metav1.ListOptions{})
	if err != nil {
		return err
	}
	w, err := configMaps.Watch(ctx, metav1.ListOptions{ResourceVersion: list.ResourceVersion})
	if err != nil {
		return err
	}
	defer w.Stop()
	for range 20 {
		made, err := configMaps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "probe-"}}, metav1.CreateOptions{})
		if err != nil {
			return err
		}
		if _, err := configMaps.Get(ctx, made.Name, metav1.GetOptions{}); err != nil {
			return err
		}
		event := <-w.ResultChan()
		if seen, ok := event.Object.(*corev1.ConfigMap); !ok || seen.Name != made.Name {
			return fmt.Errorf("the watch delivered %v, want %s", event, made.Name)
		}
	}
	return nil
}

func awaitServing(t *testing.T, clients kubernetes.Interface) {
	t.Helper()
	testkit.Eventually(t, "the API server serves writes, reads and a watch", func() bool {
		err := serves(t.Context(), clients)
		if err != nil {
			t.Logf("not serving yet: %v", err)
		}
		return err == nil
	})
}

// An API server with all endpoints serves while a member is isolated. Each member takes a turn, so that the fault hits both the leader
// and the member that feeds the watch cache.
func TestIsolatedMemberOfThreeEndpoints(t *testing.T) {
	c := startWithDrills(t)
	server := apiserver.Start(t, apiserver.Config{Endpoints: c.Endpoints()})
	clients := kubernetes.NewForConfigOrDie(server.Client())
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	var running sync.WaitGroup
	watcher, cached := startFollower(ctx, t, clients, &running), startInformer(t, clients)
	load := startLoad(t, clients, 2, testkit.Seed(t))
	load.await(50)

	for _, i := range append(c.Followers(), c.Leader()) {
		begin := time.Now()
		heal := isolate(t, c, i)
		awaitServing(t, clients)
		t.Logf("served %v after %s was isolated", time.Since(begin).Round(time.Millisecond), c.Nodes[i].Name)
		timelimit.Check(t, "serving without "+c.Nodes[i].Name, time.Since(begin), 5*time.Second+attemptTimeout)
		load.await(200)
		awaitReady(t, server, true)
		heal()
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

// kubeadm gives each API server one endpoint. Redirects must not change what such a server does while its member is isolated.
func TestIsolatedMemberAsOnlyEndpoint(t *testing.T) {
	var with, without map[string]string
	t.Run("with redirects", func(t *testing.T) { with = outcomesOfIsolation(t) })
	t.Run("without redirects", func(t *testing.T) { without = outcomesOfIsolation(t, "--redirect-clients=false") })
	if !maps.Equal(with, without) {
		t.Errorf("outcomes with redirects: %q\nwithout: %q", with, without)
	}
}

// outcomesOfIsolation returns how each kind of request ends at an API server whose only member is isolated.
func outcomesOfIsolation(t *testing.T, flags ...string) map[string]string {
	c := startWithDrills(t, flags...)
	member := c.Followers()[0]
	server := apiserver.Start(t, apiserver.Config{Endpoints: c.Endpoints(member)})
	clients := kubernetes.NewForConfigOrDie(server.Client())
	awaitServing(t, clients)
	ctx, cancel := context.WithTimeout(t.Context(), testTimeout)
	defer cancel()
	configMaps := clients.CoreV1().ConfigMaps(namespace)
	w, err := configMaps.Watch(ctx, metav1.ListOptions{})
	testkit.Must(t, err)
	defer w.Stop()

	heal := isolate(t, c, member)
	awaitReady(t, server, false)
	// The member cancels the require-leader watch of the watch cache, and the API server then ends its clients' watches.
	for range w.ResultChan() {
	}
	if ctx.Err() != nil {
		t.Fatal("the watch stayed open although the member has no leader")
	}
	outcomes := map[string]string{}
	record := func(request string, err error) {
		outcomes[request] = fmt.Sprintf("%v (reason %q)", err, apierrors.ReasonForError(err))
		if err == nil || strings.Contains(err.Error(), apiext.RedirectMessage) {
			t.Errorf("%s: %v, want a timeout", request, err)
		}
	}
	_, err = configMaps.Create(ctx, configMap("isolated"), metav1.CreateOptions{})
	record("create", err)
	// clientv3 retries a read until its deadline.
	reading, stop := context.WithTimeout(ctx, 15*time.Second)
	defer stop()
	_, err = configMaps.Get(reading, "isolated", metav1.GetOptions{})
	if reading.Err() != nil {
		err = reading.Err() // without the URL, whose port varies
	}
	record("get", err)
	t.Logf("%q", outcomes)

	heal()
	awaitReady(t, server, true)
	awaitServing(t, clients)
	return outcomes
}
