package backup

import (
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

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

func TestRangeDeletionStartsNoLookups(t *testing.T) {
	keys := newLeasedKeys()
	var deletions []*mvccpb.Event
	for id := range int64(100) {
		key := fmt.Append(nil, id)
		keys.apply([]*mvccpb.Event{{Kv: &mvccpb.KeyValue{Key: key, Lease: id + 1}}})
		deletions = append(deletions, &mvccpb.Event{Type: mvccpb.Event_DELETE, Kv: &mvccpb.KeyValue{Key: key}})
	}
	if lookups, emptied := keys.apply(deletions); len(lookups) != 0 || len(emptied) != len(deletions) {
		t.Errorf("%d look-ups and %d emptied leases, want 0 and %d", len(lookups), len(emptied), len(deletions))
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
