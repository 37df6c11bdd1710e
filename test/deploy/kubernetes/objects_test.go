package kubernetes

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
)

const (
	namespace  = "default"
	writerMark = "writer" // label: whose object it is
	valueKey   = "value"  // in the data of a ConfigMap
	// pace bounds the load: each writer makes at most 50 requests a second.
	pace = 20 * time.Millisecond
	// attemptTimeout bounds one request, so that one whose answer is lost does not hold up its writer.
	attemptTimeout = 5 * time.Second
)

// version is what a write made of an object.
type version struct {
	revision, value string
}

// object is a ConfigMap that only one writer touches. Its name is never used again.
type object struct {
	name    string
	labels  map[string]string
	uid     types.UID
	history []version // acknowledged, or found after an answer was lost
	deleted bool
}

func (o *object) last() version { return o.history[len(o.history)-1] }

// load is a set of writers. Each repeats a write until it knows how it ended, as controllers do, and so knows at every time what the
// store has to hold.
type load struct {
	t       *testing.T
	maps    typed.ConfigMapInterface
	writers [][]*object // each written by one goroutine, read after stop
	acked   atomic.Int64
	retried atomic.Int64
	values  atomic.Int64
	mu      sync.Mutex
	pause   time.Duration // the longest between two acknowledged writes
	last    time.Time
	end     context.CancelFunc
	running sync.WaitGroup
}

func startLoad(t *testing.T, clients kubernetes.Interface, writers int, seed uint64) *load {
	t.Helper()
	ctx, end := context.WithCancel(t.Context())
	l := &load{t: t, maps: clients.CoreV1().ConfigMaps(namespace), writers: make([][]*object, writers), end: end, last: time.Now()}
	for w := range writers {
		random := rand.New(rand.NewPCG(seed, uint64(w)))
		l.running.Go(func() { l.write(ctx, w, random) })
	}
	t.Cleanup(l.stop)
	return l
}

// stop ends the load. Each writer finishes the write that it is at.
func (l *load) stop() {
	l.end()
	l.running.Wait()
}

func (l *load) write(ctx context.Context, w int, random *rand.Rand) {
	var live []*object
	ticker := time.NewTicker(pace)
	defer ticker.Stop()
	for n := 0; ctx.Err() == nil; n++ {
		<-ticker.C
		i := 0
		if len(live) > 0 {
			i = random.IntN(len(live))
		}
		switch dice := random.IntN(10); {
		case len(live) < 5 || dice < 3:
			o := &object{name: fmt.Sprintf("w%d-%d", w, n), labels: map[string]string{writerMark: fmt.Sprint(w)}}
			l.writers[w] = append(l.writers[w], o)
			live = append(live, o)
			l.create(o)
		case dice < 8:
			l.update(live[i])
		case dice < 9 && len(live) > 20:
			l.remove(live[i])
			live[i] = live[len(live)-1]
			live = live[:len(live)-1]
		default:
			l.list(w, live)
		}
		if l.t.Failed() {
			return
		}
	}
}

// repeat makes attempts until one says that it is done. A writer that cannot go on has failed the test.
func (l *load) repeat(what string, attempt func(context.Context) (done bool, err error)) {
	var last error
	for deadline := time.Now().Add(patience); time.Now().Before(deadline); {
		ctx, cancel := context.WithTimeout(context.Background(), attemptTimeout)
		done, err := attempt(ctx)
		cancel()
		if done {
			return
		}
		last = err
		l.retried.Add(1)
		time.Sleep(pace)
	}
	l.t.Errorf("%s: not after %v: %v", what, patience, last)
}

func (l *load) create(o *object) {
	value := l.value()
	l.repeat("create "+o.name, func(ctx context.Context) (bool, error) {
		made, err := l.maps.Create(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: o.name, Labels: o.labels},
			Data:       map[string]string{valueKey: value},
		}, metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) { // an attempt took effect and its answer was lost
			made, err = l.maps.Get(ctx, o.name, metav1.GetOptions{})
		}
		if err != nil {
			return false, err
		}
		o.uid = made.UID
		l.acknowledge(o, made, value)
		return true, nil
	})
}

func (l *load) update(o *object) {
	value, before := l.value(), o.last()
	l.repeat("update "+o.name, func(ctx context.Context) (bool, error) {
		made, err := l.maps.Update(ctx, &corev1.ConfigMap{
			ObjectMeta: metav1.ObjectMeta{Name: o.name, Labels: o.labels, ResourceVersion: before.revision, UID: o.uid},
			Data:       map[string]string{valueKey: value},
		}, metav1.UpdateOptions{})
		if apierrors.IsConflict(err) {
			if made, err = l.maps.Get(ctx, o.name, metav1.GetOptions{}); err == nil && made.Data[valueKey] == before.value {
				l.t.Errorf("update %s: the conflict is with what was read: %v", o.name, before)
			}
		}
		if err != nil {
			return false, err
		}
		l.acknowledge(o, made, value)
		return true, nil
	})
}

func (l *load) remove(o *object) {
	l.repeat("delete "+o.name, func(ctx context.Context) (bool, error) {
		err := l.maps.Delete(ctx, o.name, metav1.DeleteOptions{Preconditions: &metav1.Preconditions{UID: &o.uid}})
		if err != nil && !apierrors.IsNotFound(err) {
			return false, err
		}
		o.deleted = true
		l.count()
		return true, nil
	})
}

// list reads what a writer has, and compares.
func (l *load) list(w int, live []*object) {
	l.repeat("list", func(ctx context.Context) (bool, error) {
		got, err := l.maps.List(ctx, metav1.ListOptions{LabelSelector: fmt.Sprintf("%s=%d", writerMark, w)})
		if err != nil {
			return false, err
		}
		compare(l.t, fmt.Sprintf("a list of writer %d at revision %s", w, got.ResourceVersion), got.Items, live)
		return true, nil
	})
}

// compare fails the test unless the items are exactly the objects, as they were acknowledged last.
func compare(t *testing.T, what string, items []corev1.ConfigMap, objects []*object) {
	t.Helper()
	found := map[string]version{}
	for _, item := range items {
		found[item.Name] = version{item.ResourceVersion, item.Data[valueKey]}
	}
	for _, o := range objects {
		if got := found[o.name]; got != o.last() {
			t.Errorf("%s has %s as %v, acknowledged was %v", what, o.name, got, o.last())
		}
		delete(found, o.name)
	}
	for name, v := range found {
		t.Errorf("%s has %s as %v, which does not exist", what, name, v)
	}
}

// value is one that no other write has.
func (l *load) value() string { return fmt.Sprintf("v%d", l.values.Add(1)) }

func (l *load) acknowledge(o *object, made *corev1.ConfigMap, value string) {
	if made.Data[valueKey] != value {
		l.t.Errorf("%s was written as %q and is %q", o.name, value, made.Data[valueKey])
	}
	o.history = append(o.history, version{made.ResourceVersion, value})
	l.count()
}

func (l *load) count() {
	l.acked.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.pause = max(l.pause, time.Since(l.last))
	l.last = time.Now()
}

// longestPause is the longest time between two acknowledged writes.
func (l *load) longestPause() time.Duration {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.pause
}

// await waits until so many more writes were acknowledged.
func (l *load) await(more int64) {
	l.t.Helper()
	goal, deadline := l.acked.Load()+more, time.Now().Add(patience)
	for l.acked.Load() < goal {
		if l.t.Failed() { // a writer has said why
			l.t.FailNow()
		}
		if time.Now().After(deadline) {
			l.t.Fatalf("%d writes of %d were acknowledged in %v", l.acked.Load()-goal+more, more, patience)
		}
		time.Sleep(pace)
	}
}

// live returns all objects that exist, after stop.
func (l *load) live() (objects []*object) {
	for _, all := range l.writers {
		for _, o := range all {
			if !o.deleted {
				objects = append(objects, o)
			}
		}
	}
	return objects
}
