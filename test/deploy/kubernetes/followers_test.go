package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	typed "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"
)

// mark is the name of the object that is written last.
const mark = "mark"

// follower writes down every event of a watch. It resumes after the last one that it got, so that a lost or doubled event shows.
type follower struct {
	maps    typed.ConfigMapInterface
	seen    map[string][]version // by name
	removed map[string]int
	gaps    [][2]int64 // revisions that a list skipped, because the server had forgotten them
	last    string     // revision
	marked  bool
	wrong   []error
}

func startFollower(ctx context.Context, t *testing.T, clients kubernetes.Interface, running *sync.WaitGroup) *follower {
	t.Helper()
	f := &follower{
		maps: clients.CoreV1().ConfigMaps(namespace), seen: map[string][]version{}, removed: map[string]int{},
	}
	list, err := f.maps.List(ctx, metav1.ListOptions{})
	if err != nil {
		t.Fatal(err)
	}
	f.last = list.ResourceVersion
	running.Go(func() { f.run(ctx) })
	return f
}

// run ends once it has seen the mark.
func (f *follower) run(ctx context.Context) {
	for !f.marked && ctx.Err() == nil {
		w, err := f.maps.Watch(ctx, metav1.ListOptions{ResourceVersion: f.last, AllowWatchBookmarks: true})
		if err != nil {
			f.relist(ctx, err)
			continue
		}
		err = f.take(w)
		w.Stop()
		if err != nil {
			f.relist(ctx, err)
		}
	}
}

// take reads events until the stream ends or the mark comes.
func (f *follower) take(w watch.Interface) error {
	for event := range w.ResultChan() {
		if event.Type == watch.Error {
			return apierrors.FromObject(event.Object)
		}
		m, ok := event.Object.(*corev1.ConfigMap)
		if !ok {
			return fmt.Errorf("an event %s with %T", event.Type, event.Object)
		}
		if event.Type != watch.Bookmark {
			if number(m.ResourceVersion) <= number(f.last) {
				f.wrong = append(f.wrong, fmt.Errorf("%s of %s at revision %s came after revision %s", event.Type, m.Name, m.ResourceVersion, f.last))
			}
			if event.Type == watch.Deleted {
				f.removed[m.Name]++
			} else {
				f.seen[m.Name] = append(f.seen[m.Name], version{m.ResourceVersion, m.Data[valueKey]})
			}
		}
		f.last = m.ResourceVersion
		if m.Name == mark {
			f.marked = true
			return nil
		}
	}
	return nil
}

// relist goes on with a list, as every client has to once the server has forgotten the revision that it asks for. Other errors pass.
func (f *follower) relist(ctx context.Context, err error) {
	if !apierrors.IsGone(err) && !apierrors.IsResourceExpired(err) {
		sleep(ctx, pace)
		return
	}
	list, err := f.maps.List(ctx, metav1.ListOptions{})
	if err != nil {
		sleep(ctx, pace)
		return
	}
	f.gaps = append(f.gaps, [2]int64{number(f.last), number(list.ResourceVersion)})
	f.last = list.ResourceVersion
}

// judge compares what was seen with what was written, after run.
func (f *follower) judge(l *load) error {
	wrong := f.wrong
	if !f.marked {
		wrong = append(wrong, errors.New("the last object was not seen"))
	}
	for _, objects := range l.writers {
		for _, o := range objects {
			var want []version
			for _, v := range o.history {
				if !f.skipped(v) {
					want = append(want, v)
				}
			}
			if got := f.seen[o.name]; fmt.Sprint(got) != fmt.Sprint(want) {
				wrong = append(wrong, fmt.Errorf("%s: events %v, written %v", o.name, got, want))
			}
			if n := f.removed[o.name]; o.deleted && (n > 1 || n == 0 && len(f.gaps) == 0) || !o.deleted && n > 0 {
				wrong = append(wrong, fmt.Errorf("%s: %d deletions, deleted: %v", o.name, n, o.deleted))
			}
		}
	}
	return errors.Join(wrong...)
}

func (f *follower) skipped(v version) bool {
	for _, gap := range f.gaps {
		if at := number(v.revision); gap[0] < at && at <= gap[1] {
			return true
		}
	}
	return false
}

func number(revision string) int64 {
	n, err := strconv.ParseInt(revision, 10, 64)
	if err != nil {
		panic(fmt.Sprintf("the API server sent the revision %q", revision))
	}
	return n
}

// informer is the cache with which controllers work.
type informer struct {
	store  cache.Store
	mu     sync.Mutex
	last   map[string]int64 // revision by name
	wrong  []error
	marked chan struct{} // closed once the mark is in the store
}

func startInformer(t *testing.T, clients kubernetes.Interface) *informer {
	t.Helper()
	shared := informers.NewSharedInformerFactoryWithOptions(clients, 0, informers.WithNamespace(namespace)).Core().V1().ConfigMaps().Informer()
	i := &informer{store: shared.GetStore(), last: map[string]int64{}, marked: make(chan struct{})}
	handler, err := shared.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { i.see("add", o.(*corev1.ConfigMap)) },
		UpdateFunc: func(_, o any) { i.see("update", o.(*corev1.ConfigMap)) },
	})
	if err != nil {
		t.Fatal(err)
	}
	go shared.RunWithContext(t.Context())
	if !cache.WaitForCacheSync(t.Context().Done(), handler.HasSynced) {
		t.Fatal("an informer did not get its first list")
	}
	return i
}

// see checks that an object never goes back. An update to the same revision is what a list after a lost watch brings.
func (i *informer) see(what string, m *corev1.ConfigMap) {
	i.mu.Lock()
	defer i.mu.Unlock()
	if at := number(m.ResourceVersion); at < i.last[m.Name] || what == "add" && i.last[m.Name] > 0 {
		i.wrong = append(i.wrong, fmt.Errorf("%s of %s at revision %d, after %d", what, m.Name, at, i.last[m.Name]))
	}
	i.last[m.Name] = number(m.ResourceVersion)
	if m.Name == mark {
		close(i.marked)
	}
}

// judge waits for the mark, and compares the cache with what was written.
func (i *informer) judge(t *testing.T, number int, l *load) {
	t.Helper()
	select {
	case <-i.marked:
	case <-time.After(patience):
		t.Errorf("cache %d: the last object is not there after %v", number, patience)
		return
	}
	i.mu.Lock()
	defer i.mu.Unlock()
	for _, err := range i.wrong {
		t.Errorf("cache %d: %v", number, err)
	}
	var items []corev1.ConfigMap
	for _, o := range i.store.List() {
		if m := o.(*corev1.ConfigMap); m.Labels[writerMark] != "" {
			items = append(items, *m)
		}
	}
	compare(t, fmt.Sprintf("cache %d", number), items, l.live())
}
