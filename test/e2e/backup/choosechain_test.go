package backup

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

// TestRestoreAfterAClusterWasReplaced has one backup of clusters that followed each other, as after a takeover and after a loss of all data.
func TestRestoreAfterAClusterWasReplaced(t *testing.T) {
	t.Parallel()
	to, h := plainDir(t), newHost(t, nil)
	hour := func(n int) time.Time { return someDay.Add(time.Duration(n) * time.Hour) }
	expect := func(keys int64, warning string, flags ...string) {
		t.Helper()
		got, r := h.restore(to.Store.Path(""), flags...)
		if got.Keys != keys || !strings.Contains(r.Stderr, warning) || warning == "" && strings.Contains(r.Stderr, "replaced") {
			t.Errorf("%v: %d keys, want %d\n%s", flags, got.Keys, keys, r.Stderr)
		}
	}
	overwrites{cluster: 1, began: hour(0), keys: 10, seconds: 5, inSecond: 1}.write(t, to)
	second, _ := overwrites{cluster: 2, began: hour(1), keys: 20, seconds: 5, inSecond: 1}.write(t, to)
	expect(20, "")
	overwrites{cluster: 3, began: hour(2), keys: 1, seconds: 5, inSecond: 1}.write(t, to)
	expect(0, "for the last state of the earlier cluster, run `quorumctl snapshot restore "+to.Store.Path(second))
	for i, keys := range []int64{10, 20} {
		expect(keys, "", "--time", hour(i).Add(3*time.Second).Format(time.DateTime))
	}
	overwrites{cluster: 4, began: hour(2).Add(2 * time.Second), keys: 40, seconds: 5, inSecond: 1}.write(t, to)
	expect(0, "has backups of 2 clusters")
}

// rejecting returns a host whose requests get an S3 error while reject returns true.
func rejecting(t *testing.T, bucket *s3test.Server, status int, code string, reject func(*http.Request) bool) host {
	target, err := url.Parse(bucket.Endpoint)
	must(t, err)
	forward := httputil.NewSingleHostReverseProxy(target)
	forward.ErrorHandler = func(http.ResponseWriter, *http.Request, error) { panic(http.ErrAbortHandler) }
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if !reject(r) {
			forward.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", code)
	}))
	t.Cleanup(proxy.Close)
	return newHost(t, bucket.Env()).with("AWS_ENDPOINT_URL=" + proxy.URL)
}

// TestArchivedObjects has an old chain and an old snapshot that a lifecycle rule has moved to Glacier.
func TestArchivedObjects(t *testing.T) {
	t.Parallel()
	bucket := s3test.Start(t)
	to, backup := archive.Destination{Store: bucket.Store(t, "backup")}, bucket.URL("backup")
	old, _ := overwrites{cluster: 1, began: someDay, keys: 10, seconds: 2, inSecond: 1}.write(t, to)
	overwrites{cluster: 1, began: someDay.Add(time.Hour), keys: 20, seconds: 2, inSecond: 1}.write(t, to)
	h := rejecting(t, bucket, http.StatusForbidden, "InvalidObjectState", func(r *http.Request) bool {
		return r.Method == http.MethodGet && (strings.Contains(r.URL.Path, old) || strings.HasSuffix(r.URL.Path, "old.db"))
	})
	if got, r := h.restore(backup); got.Keys != 20 {
		t.Errorf("the newest state has %d keys\n%s", got.Keys, r.Stderr)
	}
	_, r := h.restore(backup, "--time", someDay.Add(time.Second).Format(time.DateTime))
	expectText(t, r.Stderr, "Error: .*"+old+" cannot be restored: .* is archived")

	c := single(t, cluster.QuorumKV(t))
	put(t, c, "k", "v")
	expectText(t, h.near(c).run(5, "snapshot", "save", bucket.URL("old.db")).Stderr, "may be newer", "under another name")
}
