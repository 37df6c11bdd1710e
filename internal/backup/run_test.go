package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// settled is enough time for a run to write all that is there and to say so, whatever state it is in.
const settled = 45 * time.Second

// backups is a folder in memory where there is one: a run syncs often.
func backups(t *testing.T) string {
	t.Helper()
	dir, err := os.MkdirTemp("/dev/shm", "backup-test")
	if err != nil {
		return filepath.Join(t.TempDir(), "backups")
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	return filepath.Join(dir, "backups")
}

// runner is a run in the background.
type runner struct {
	stop  func()
	ended chan struct{}
	err   error // once it has ended

	mu  sync.Mutex
	log []string // guarded by mu
}

func (r *runner) note(text string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.log = append(r.log, text)
}

func (r *runner) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return strings.Join(r.log, "\n")
}

func start(t *testing.T, c *sample.Cluster, config Config) *runner {
	ctx, cancel := context.WithCancel(context.Background())
	r := &runner{stop: cancel, ended: make(chan struct{})}
	connect := func(_ context.Context, damaged func(string) bool) (Member, error) {
		conn, err := c.Connect()
		if err != nil {
			return Member{}, err
		}
		name := "m" // there is always another member
		for damaged(name) {
			name += "m"
		}
		return Member{conn, name, func() {}}, nil
	}
	if config.Connect == nil {
		config.Connect = connect
	}
	config.Report = func(format string, args ...any) { r.note(fmt.Sprintf(format, args...)) }
	config.Warn = config.Report
	config.Trouble = func(err error) { r.note("trouble: " + err.Error()) }
	var begun sync.Map
	config.Progress = func(c chain.Chain, _, _ int64) {
		if _, known := begun.LoadOrStore(c.Name, true); !known {
			r.note("begins " + c.Name)
		}
	}
	go func() {
		defer close(r.ended)
		r.err = Run(ctx, config)
	}()
	t.Cleanup(func() {
		r.stop()
		<-r.ended
	})
	return r
}

func (r *runner) end(t *testing.T) {
	t.Helper()
	r.stop()
	if <-r.ended; r.err != nil {
		t.Errorf("the run ended with %v", r.err)
	}
}

// restore returns all revisions that a chain gives back: those that Examine promises, with what its snapshot ends with.
func restore(t *testing.T, folder string, s State) []source.Revision {
	t.Helper()
	number, events, err := convert.Newest(filepath.Join(folder, s.Name, chain.BaseName))
	if err != nil || number != s.Snapshot {
		t.Fatalf("the snapshot is of revision %d, not %d: %v", number, s.Snapshot, err)
	}
	var all []source.Revision
	if len(events) > 0 {
		all = append(all, source.Revision{Number: number, Events: events})
	}
	h, err := s.History(os.DirFS(folder), number)
	if err != nil {
		t.Fatal(err)
	}
	defer h.Close()
	leases := map[int64]bool{}
	for h.Last() < s.Last {
		r, err := h.Next()
		if err != nil {
			t.Fatalf("%s: revision %d of %d: %v", s.Name, h.Last()+1, s.Last, err)
		}
		if r.Lease != nil {
			leases[r.Lease.ID] = true
			continue
		}
		for _, e := range r.Revision.Events {
			if id := e.Kv.Lease; id != 0 && !leases[id] {
				t.Errorf("revision %d has lease %d, which is not there", r.Number(), id)
			}
		}
		all = append(all, source.Revision{Number: r.Number(), Events: r.Revision.Events})
	}
	return all
}

// isPart tells whether revisions are in a history as they are.
func isPart(part, history []source.Revision) bool {
	return !slices.ContainsFunc(part, func(r source.Revision) bool {
		at := int(r.Number) - 2
		return at >= len(history) || !slices.EqualFunc(r.Events, history[at].Events, sameEvent)
	})
}

// expectAll expects the newest chain to have all of the cluster's history.
func expectAll(t *testing.T, folder string, c *sample.Cluster) State {
	t.Helper()
	synctest.Wait() // until nobody writes at this moment
	all, err := examine(t.Context(), Directory(folder))
	if err != nil {
		t.Fatal(err)
	}
	newest := newestOf(all)
	if len(newest) == 0 {
		t.Fatalf("no chain is complete: %+v", all)
	}
	s := newest[len(newest)-1]
	history := c.History()
	if _, ok := s.Current(); !ok || s.Damage != nil || s.Last != int64(len(history))+1 {
		t.Fatalf("%s: revisions %d to %d of %d, mark %v, damage %v", s.Name, s.Snapshot, s.Last, len(history)+1, s.Mark, s.Damage)
	}
	if !isPart(restore(t, folder, s), history) {
		t.Fatalf("%s has another history than the cluster", s.Name)
	}
	return s
}

func damage(t *testing.T, path string, at int) {
	t.Helper()
	b, err := os.ReadFile(path)
	if err == nil {
		b[at] ^= 1
		err = os.WriteFile(path, b, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// TestTakenOver starts a second run on the same folder: the first becomes the spare, and says why.
func TestTakenOver(t *testing.T) {
	folder := backups(t)
	synctest.Test(t, func(t *testing.T) {
		c := sample.NewCluster(7)
		c.Put("a", "1", 0)
		first := start(t, c, Config{To: Directory(folder), Keep: time.Hour})
		time.Sleep(settled)
		c.Put("a", "2", 0)
		time.Sleep(settled)
		second := start(t, c, Config{To: Directory(folder), Keep: time.Hour})
		for range 30 {
			c.Put("b", "1", 0) // both write it
			time.Sleep(time.Second)
		}
		if text := first.text(); !strings.Contains(text, ErrTakenOver.Error()) || !strings.Contains(text, "waits as a spare") {
			t.Errorf("the first run is not the spare:\n%s", text)
		}
		first.end(t)
		time.Sleep(settled)
		expectAll(t, folder, c)
		second.end(t)
	})
}

// TestOnlyMemberIsDamaged asks the same member again, but not all the time.
func TestOnlyMemberIsDamaged(t *testing.T) {
	alone := backups(t)
	synctest.Test(t, func(t *testing.T) {
		c := sample.NewCluster(7)
		c.Put("a", "1", 0)
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error, 1)
		go func() {
			ended <- Run(ctx, Config{
				To: Directory(alone), Keep: time.Hour, Trouble: func(error) {}, Report: t.Logf, Warn: t.Logf,
				Progress: func(chain.Chain, int64, int64) {},
				Connect: func(context.Context, func(string) bool) (Member, error) {
					c.RotSnapshot()
					conn, err := c.Connect()
					return Member{conn, "m", func() {}}, err
				},
			})
		}()
		time.Sleep(time.Hour)
		cancel()
		if err, asked := <-ended, c.Snapshots(); err != nil || asked < 3 || asked > 7 {
			t.Errorf("%d snapshots in an hour, %v", asked, err)
		}
	})
}

// TestFolderIsBack takes the folder away, as a share that is unmounted, and brings it back.
func TestFolderIsBack(t *testing.T) {
	folder := backups(t)
	synctest.Test(t, func(t *testing.T) {
		c := sample.NewCluster(7)
		c.Put("a", "1", 0)
		r := start(t, c, Config{To: Directory(folder), Keep: time.Hour})
		time.Sleep(settled)
		c.Put("a", "2", 0)
		time.Sleep(settled)
		first := expectAll(t, folder, c)
		if err := os.Rename(folder, folder+".away"); err != nil {
			t.Fatal(err)
		}
		c.Put("a", "3", 0)
		time.Sleep(time.Minute)
		if !strings.Contains(r.text(), "trouble") {
			t.Errorf("no word about it:\n%s", r.text())
		}
		if err := os.Rename(folder+".away", folder); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Minute)
		if s := expectAll(t, folder, c); s.Name != first.Name {
			t.Errorf("a new chain: %s\n%s", s.Name, r.text())
		}
		r.end(t)
	})
}

// TestHangingEnd tells a run to end while it waits for something that does not answer: it ends all the same, and says what that
// may have cost.
func TestHangingEnd(t *testing.T) {
	for _, wrote := range []bool{false, true} {
		folder := backups(t)
		synctest.Test(t, func(t *testing.T) {
			c := sample.NewCluster(7)
			c.Put("a", "1", 0)
			answer := make(chan struct{})
			defer close(answer)
			ctx, cancel := context.WithCancel(t.Context())
			connected := false
			ended := make(chan error, 1)
			go func() {
				ended <- Run(ctx, Config{
					To: Directory(folder), Keep: time.Hour, Trouble: func(error) {},
					Progress: func(chain.Chain, int64, int64) {}, Report: t.Logf, Warn: t.Logf,
					Connect: func(context.Context, func(string) bool) (Member, error) {
						if connected || !wrote {
							<-answer
							return Member{}, sample.ErrCut
						}
						connected = true
						conn, err := c.Connect()
						return Member{conn, "m", func() {}}, err
					},
				})
			}()
			time.Sleep(settled)
			c.Cut()
			time.Sleep(settled)
			cancel()
			begun := time.Now()
			if err := <-ended; wrote != errors.Is(err, errLost) || !wrote && err != nil || time.Since(begun) > goodbye {
				t.Errorf("after %v: %v", time.Since(begun), err)
			}
		})
	}
}

func TestHopeless(t *testing.T) {
	wrong := errors.New("no certificate")
	err := Run(t.Context(), Config{
		To:      Directory(backups(t)),
		Connect: func(context.Context, func(string) bool) (Member, error) { return Member{}, Hopeless{wrong} },
	})
	if !errors.Is(err, wrong) {
		t.Error(err)
	}
	if err := Run(t.Context(), Config{To: Directory(filepath.Join(t.TempDir(), "not", "there"))}); !errors.Is(err, os.ErrNotExist) {
		t.Error(err)
	}
}

func examine(ctx context.Context, r Repository) ([]State, error) {
	heads, err := r.Heads(ctx)
	if err != nil {
		return nil, err
	}
	return r.Examine(ctx, heads, ExamineOptions{})
}

// newestOf returns the chain of each cluster that is restored.
func newestOf(all []State) []State {
	var heads []Head
	for _, s := range all {
		heads = append(heads, s.Head)
	}
	return slices.DeleteFunc(slices.Clone(all), func(s State) bool { return !IsNewest(heads, s.Head) })
}

func sameEvent(a, b *mvccpb.Event) bool { return proto.Equal(a, b) }
