package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

func TestLeaseRecords(t *testing.T) {
	in(t, destinations[:1], func(a *backupTest) {
		a.start(Config{})
		a.expectAll()
		put := func(key string, lease int64) {
			a.cluster.Put(key, "v", lease)
			time.Sleep(time.Millisecond)
		}
		a.cluster.Grant(7, 5)
		put("a", 7)
		put("a", 7)
		put("a", 0)
		a.cluster.Revoke(7)
		a.cluster.Grant(7, 86400)
		put("a", 7)
		put("a", 0)
		time.Sleep(settled)
		stillAlive := time.Now()
		a.cluster.Revoke(7)
		s := a.expectAll()

		const whileAlive = "5s 3 4 5s 5 86400s 6 86400s 7"
		for limit, want := range map[time.Time]string{stillAlive: whileAlive, {}: whileAlive + " ended"} {
			h, err := s.History(os.DirFS(a.repo.Dir), s.Snapshot)
			a.must(err)
			part := h.Part(*s.Mark, chain.Limits{Time: limit})
			var records []string
			for r, err := part.Read(); !errors.Is(err, io.EOF); r, err = part.Read() {
				a.must(err)
				text := fmt.Sprint(r.Number())
				if r.GuessedTTL {
					text = "ended"
				} else if r.Lease != nil {
					text = fmt.Sprint(r.Lease.TTL, "s")
				}
				records = append(records, text)
			}
			if got := strings.Join(records, " "); got != want {
				a.Errorf("until %v: %s, want %s", limit, got, want)
			}
		}
	})
}

// restoredLeases returns the leases of a restore to a time.
func (a *backupTest) restoredLeases(s State, at time.Time) []int64 {
	a.Helper()
	dir := a.repo.Dir
	if s.Archived {
		dir = a.TempDir()
		a.extract(archive.Reader{Store: a.repo.Store, Chain: s.Chain, Manifest: s.Manifest, Identities: a.identities}, dir)
	}
	restored, err := tryBase(a.Context(), filepath.Join(dir, s.Name, chain.BaseName), func() {})
	a.must(err)
	h, err := s.History(os.DirFS(dir), s.Snapshot)
	a.must(err)
	defer h.Close()
	part := h.Part(*s.Mark, chain.Limits{Time: at})
	for r, err := part.Read(); !errors.Is(err, io.EOF); r, err = part.Read() {
		a.must(err)
		a.must(restored.Repeat(r))
	}
	return restored.Leases()
}

// A restore revives no lease that had ended 30 seconds earlier, however the lease got into the chain.
func TestEndOfEveryLeaseIsRecorded(t *testing.T) {
	const kept, inSnapshot, fleeting, beforeCut, beforeRestart, whileDown = 1, 2, 3, 4, 5, 6
	everywhere(t, func(a *backupTest) {
		end := func(id int64, want ...int64) {
			a.Helper()
			a.cluster.Revoke(id)
			time.Sleep(30 * time.Second)
			at := time.Now()
			if got := a.restoredLeases(a.expectAll(), at); !slices.Equal(got, want) {
				a.Errorf("after the end of lease %d, a restore has the leases %v, want %v", id, got, want)
			}
		}
		a.cluster.Grant(kept, 60)
		a.cluster.Grant(inSnapshot, 60)
		a.cluster.GrantDuringSnapshot(fleeting)
		p := a.start(Config{})
		first := a.expectAll()
		end(inSnapshot, kept)

		a.cluster.Put("a", "v", beforeCut)
		a.expectAll()
		a.cluster.Cut()
		a.cluster.Put("a", "v", 0)
		end(beforeCut, kept)

		a.cluster.Put("a", "v", beforeRestart)
		a.cluster.Put("b", "v", whileDown)
		a.expectAll()
		p.end(a.T)
		a.cluster.Put("a", "v", 0)
		a.cluster.Put("b", "v", 0)
		a.cluster.Revoke(whileDown)
		a.expectSame(first, a.start(Config{}))
		if a.isPlain() {
			end(beforeRestart, kept)
		} else { // the backup does not read the records of an archived chain
			end(beforeRestart, kept, whileDown)
		}
	})
}

func TestRangeDeletionStartsNoLookups(t *testing.T) {
	keys := newLeasedKeys()
	var deletions []*mvccpb.Event
	for id := range int64(100) {
		key := fmt.Append(nil, id)
		keys.apply([]*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: key, Lease: id + 1}}})
		deletions = append(deletions, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: key}})
	}
	if lookups := keys.apply(deletions); len(lookups) != 0 || len(keys.counts) != 0 {
		t.Errorf("%d look-ups and %d leases with keys, want none", len(lookups), len(keys.counts))
	}
}

func TestLookupIsSharedOnlyByEarlierRevisions(t *testing.T) {
	src, err := sample.NewCluster(7).Connect()
	testkit.Must(t, err)
	lookups := leaseLookups{src: src, newest: func() int64 { return 10 }}
	first := lookups.after(t.Context(), 2, 7)
	if lookups.after(t.Context(), 10, 7) != first {
		t.Error("a keeper that is behind repeats the look-up")
	}
	if lookups.after(t.Context(), 11, 7) == first {
		t.Error("a revision uses a look-up that may have preceded it")
	}
}
