package kubernetes

import (
	"context"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var rounds = flag.Int("rounds", 4, "how often TestCreates measures each store")

const (
	objects     = 10_000
	watchers    = 200
	connections = 10 // of the watchers
	rate        = 50 // creates a second, which leaves two cores half idle
	creates     = 1500

	// Of 1500 creates, 15 decide the 99th percentile: what a machine does by the way for a third of a second. A turn counts if other
	// programs never took more of one processor in a second than this.
	mostByOthers = 0.25
	tries        = 6 // of each turn
)

// TestCreates measures how long an API server takes to create an object, with QuorumKV and with etcd below it, in turns. Each has three
// members and speaks TLS. It fails if a create fails or a watcher misses one, and if the machine does other work in all tries of a turn. It
// never fails because of a time.
func TestCreates(t *testing.T) {
	stores := []cluster.Program{cluster.QuorumKV(t), cluster.Etcd(t)}
	var p99s [2][]time.Duration
	for round := range *rounds {
		for i, store := range stores {
			if !t.Run(fmt.Sprintf("%s-%d", store.Name, round+1), func(t *testing.T) {
				times := undisturbedCreates(t, store)
				p99s[i] = append(p99s[i], quantile(times, 0.99))
				t.Logf("p50 %v, p90 %v, p99 %v, max %v", quantile(times, 0.5), quantile(times, 0.9), quantile(times, 0.99), quantile(times, 1))
			}) {
				return
			}
		}
	}
	own, other := quantile(p99s[0], 0.5), quantile(p99s[1], 0.5)
	t.Logf("p99 of a create, the median of %d turns: %v with QuorumKV, %v with etcd: %.2f times that",
		rounds, own, other, float64(own)/float64(other))
}

// undisturbedCreates repeats a turn, with new servers, until nothing else took the processors.
func undisturbedCreates(t *testing.T, store cluster.Program) (times []time.Duration) {
	for try := range tries {
		most := 0.0
		t.Run(fmt.Sprintf("try-%d", try+1), func(t *testing.T) { times, most = measureCreates(t, store) })
		if t.Failed() {
			t.FailNow()
		}
		if most <= mostByOthers {
			return times
		}
		t.Logf("other programs took %.2f of a processor for a second: this try does not count", most)
	}
	t.Fatal("the machine does too much other work for a measurement")
	return nil
}

// measureCreates returns also the most that other programs took of one processor in any second.
func measureCreates(t *testing.T, store cluster.Program) (times []time.Duration, byOthers float64) {
	keys := newPKI(t)
	server := keys.apiServer(cluster.Start(t, keys.cluster(store)))
	config := server.Client()
	config.ContentType = runtime.ContentTypeProtobuf
	clients, err := kubernetes.NewForConfig(config)
	if err != nil {
		t.Fatal(err)
	}
	maps := clients.CoreV1().ConfigMaps(namespace)
	create := func(name string) error {
		_, err := maps.Create(t.Context(), &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: name}, Data: map[string]string{valueKey: strings.Repeat("x", 1000)},
		}, metav1.CreateOptions{})
		return err
	}

	var filling sync.WaitGroup
	for w := range 20 {
		filling.Go(func() {
			for i := w; i < objects && !t.Failed(); i += 20 {
				if err := create(fmt.Sprintf("before-%d", i)); err != nil {
					t.Errorf("create: %v", err)
				}
			}
		})
	}
	filling.Wait()
	list, err := maps.List(t.Context(), metav1.ListOptions{Limit: 1})
	if err != nil || t.Failed() {
		t.Fatalf("list: %v", err)
	}

	ctx, cancel := context.WithTimeout(t.Context(), patience+creates/rate*time.Second)
	defer cancel()
	var watching, ready sync.WaitGroup
	for range connections {
		transport, err := ownConnection(server)
		if err != nil {
			t.Fatal(err)
		}
		for range watchers / connections {
			ready.Add(1)
			watching.Go(func() {
				if err := countEvents(ctx, transport, server.URL, list.ResourceVersion, ready.Done); err != nil {
					t.Errorf("watch: %v", err)
				}
			})
		}
	}
	ready.Wait()

	// A create begins when it is due, also when others still wait: the time includes what a slow one does to the next.
	others, err := cluster.WatchOthers()
	if err != nil {
		t.Fatal(err)
	}
	times = make([]time.Duration, creates)
	var failed atomic.Int64
	var running sync.WaitGroup
	begin := time.Now()
	for i := range creates {
		due := begin.Add(time.Duration(i) * time.Second / rate)
		time.Sleep(time.Until(due))
		running.Go(func() {
			if err := create(fmt.Sprintf("measured-%d", i)); err != nil && failed.Add(1) == 1 {
				t.Errorf("create: %v", err)
			}
			times[i] = time.Since(due)
		})
	}
	running.Wait()
	byOthers, err = others()
	if err != nil {
		t.Errorf("watch other programs: %v", err)
	}
	watching.Wait()
	return times, byOthers
}

// ownConnection is a transport that shares no connection with others.
func ownConnection(server *apiserver.Server) (http.RoundTripper, error) {
	config := server.Client()
	config.Dial = (&net.Dialer{}).DialContext // a config with a dialer of its own gets a transport of its own
	return rest.TransportFor(config)
}

// countEvents watches all objects until as many came as are created. It reads no more of them than their length, since 200 clients
// would otherwise take the processor from what is measured.
func countEvents(ctx context.Context, transport http.RoundTripper, url, revision string, started func()) error {
	started = sync.OnceFunc(started)
	defer started()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet,
		fmt.Sprintf("%s/api/v1/namespaces/%s/configmaps?watch=true&resourceVersion=%s", url, namespace, revision), nil)
	if err != nil {
		return err
	}
	request.Header.Set("Accept", runtime.ContentTypeProtobuf+";stream=watch")
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return errors.New(response.Status)
	}
	started()
	for range creates {
		var size uint32
		if err := binary.Read(response.Body, binary.BigEndian, &size); err != nil {
			return err
		}
		if _, err := io.CopyN(io.Discard, response.Body, int64(size)); err != nil {
			return err
		}
	}
	return nil
}

func quantile(times []time.Duration, q float64) time.Duration {
	sorted := slices.Sorted(slices.Values(times))
	return sorted[min(len(sorted)-1, int(q*float64(len(sorted))))].Round(10 * time.Microsecond)
}
