package kubernetes

import (
	"context"
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestSiteFailover follows docs/two-sites.md under an API server that is never restarted. Its watch cache and an informer have seen
// writes that the failover loses, and must forget them. The failback then loses no write.
func TestSiteFailover(t *testing.T) {
	c := cluster.Start(t, cluster.Config{Program: cluster.QuorumKV(t)})
	main := slices.Clone(c.Nodes)
	observer := c.Add("--join="+main[0].PeerURL(), "--observer=true")
	observer.Restart()

	endpoint, route := startBalancer(t, main[0])
	server := apiserver.Start(t, apiserver.Config{Endpoints: []string{endpoint}})
	clients := kubernetes.NewForConfigOrDie(server.Client())
	maps := clients.CoreV1().ConfigMaps(namespace)
	cached := informers.NewSharedInformerFactoryWithOptions(clients, 0, informers.WithNamespace(namespace)).Core().V1().ConfigMaps().Informer()
	go cached.RunWithContext(t.Context())
	create := func(name string) (made *corev1.ConfigMap) {
		t.Helper()
		await(t, "the API server creates "+name, func(ctx context.Context) (err error) {
			made, err = maps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
			if apierrors.IsAlreadyExists(err) { // an attempt that timed out has created it
				made, err = maps.Get(ctx, name, metav1.GetOptions{})
			}
			return err
		})
		return made
	}
	awaitCached := func(names ...string) {
		t.Helper()
		await(t, "the informer has only "+strings.Join(names, " and "), func(context.Context) error {
			got := strings.ReplaceAll(strings.Join(slices.Sorted(slices.Values(cached.GetStore().ListKeys())), " "), namespace+"/", "")
			if got != strings.Join(names, " ") {
				return errors.New("it has " + got)
			}
			return nil
		})
	}

	kept := create("kept")
	c.Revision(3) // a linearizable read on the observer
	observer.Stop()
	create("lost")
	kept.Data = map[string]string{valueKey: "lost"}
	stale, err := maps.Update(t.Context(), kept, metav1.UpdateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	awaitCached("kept", "lost")

	// Fail over.
	c.KillAll()
	observer.Set("--force-new-cluster=true")
	observer.Restart()
	route(observer)
	create("new")
	awaitCached("kept", "new")
	if _, err := maps.Update(t.Context(), stale, metav1.UpdateOptions{}); !apierrors.IsConflict(err) {
		t.Errorf("an update of a lost version: got %v, want a conflict", err)
	}

	// The main site returns.
	for _, n := range main {
		n.Start()
	}
	for _, n := range main {
		if exit := n.AwaitExit(time.Now(), patience); !strings.Contains(exit.Output[len(exit.Output)-1], "move the directory aside") {
			t.Fatalf("%s was not fenced:\n%s", n.Name, strings.Join(exit.Output, "\n"))
		}
	}

	// Fail back.
	load := startLoad(t, clients, 2, testkit.Seed(t))
	for i, n := range main {
		n.Set("--data-dir="+t.TempDir(), "--join="+observer.PeerURL(), "--observer=true")
		n.Unset("--initial-cluster", "--initial-cluster-state")
		n.Restart()
		await(t, n.Name+" is promoted", func(ctx context.Context) error {
			status, err := c.Status(i)
			if err == nil && status.IsLearner {
				_, err = c.Client(3).MemberPromote(ctx, status.Header.MemberId)
			}
			return err
		})
		load.await(20)
	}
	route(main[0])
	status, err := c.Status(3)
	if err != nil {
		t.Fatal(err)
	}
	await(t, observer.Name+" is removed", func(ctx context.Context) error {
		if _, err := c.Client(0).MemberRemove(ctx, status.Header.MemberId); !errors.Is(err, rpctypes.ErrMemberNotFound) {
			return err
		}
		return nil
	})
	observer.AwaitExit(time.Now(), patience)
	load.await(50)
	load.stop()
	list, err := maps.List(t.Context(), metav1.ListOptions{LabelSelector: writerMark})
	if err != nil {
		t.Fatal(err)
	}
	compare(t, "the list after the failback", list.Items, load.live())
}

// await repeats an attempt until it succeeds.
func await(t *testing.T, what string, attempt func(context.Context) error) {
	t.Helper()
	var last error
	if wait.PollUntilContextTimeout(t.Context(), 100*time.Millisecond, 2*patience, true, func(ctx context.Context) (bool, error) {
		ctx, cancel := context.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		last = attempt(ctx)
		return last == nil, nil
	}) != nil {
		t.Fatalf("waited %v until %s: %v", 2*patience, what, last)
	}
}

// startBalancer forwards connections to one member. The function routes new connections to another member.
func startBalancer(t *testing.T, first *cluster.Node) (url string, route func(*cluster.Node)) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { listener.Close() })
	var target atomic.Pointer[cluster.Node]
	target.Store(first)
	forward := func(to, from net.Conn) {
		defer to.Close()
		_, _ = io.Copy(to, from) // either side may be killed
	}
	go func() {
		for in, err := listener.Accept(); err == nil; in, err = listener.Accept() {
			out, err := net.Dial("tcp", target.Load().ClientAddr)
			if err != nil {
				in.Close()
				continue
			}
			go forward(in, out)
			go forward(out, in)
		}
	}()
	return "http://" + listener.Addr().String(), target.Store
}
