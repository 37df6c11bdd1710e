package backup

import (
	"bytes"
	"encoding/binary"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/s3test"
)

var historyMB = flag.Int("history-mb", 100, "the size of the history that TestRestoreAtFullSize restores")

const valueBytes = 2000

// overwrites describes a chain that needs no server. Its snapshot has all keys, and each later revision overwrites a random one. Each
// second has one segment and one check.
type overwrites struct {
	cluster           uint64
	began             time.Time
	keys              int
	seconds, inSecond int
	clockError        func(second int) time.Duration     // may be nil
	auth              func(second int) chain.AuthVersion // may be nil; no users are saved
}

var someDay = time.Date(2026, 12, 18, 12, 0, 0, 0, time.UTC)

// revisionAt returns the newest revision at the end of a second.
func (o overwrites) revisionAt(second int) int64 { return int64(1 + o.keys + second*o.inSecond) }

func (o overwrites) timeAt(second int) time.Time {
	at := o.began.Add(time.Duration(second) * time.Second)
	if o.clockError != nil {
		return at.Add(o.clockError(second))
	}
	return at
}

type messages []*pb.SnapshotResponse

func (m *messages) Recv() (next *pb.SnapshotResponse, err error) {
	if len(*m) == 0 {
		return nil, io.EOF
	}
	next, *m = (*m)[0], (*m)[1:]
	return next, nil
}

// write stores the chain, and returns its name and its newest pairs.
func (o overwrites) write(t *testing.T, to archive.Destination) (name string, live []*mvccpb.KeyValue) {
	t.Helper()
	random, revision, snapshot := testkit.Rand(t), int64(1), fakesnapshot.New()
	live = make([]*mvccpb.KeyValue, o.keys)
	put := func(i int) *mvccpb.KeyValue {
		revision++
		value := make([]byte, valueBytes) // compresses well, so the stored chain is small
		binary.BigEndian.PutUint64(value, uint64(revision))
		live[i] = &mvccpb.KeyValue{
			Key: fmt.Appendf(nil, "key%08d", i), Value: value, CreateRevision: int64(2 + i), ModRevision: revision, Version: live[i].GetVersion() + 1,
		}
		return live[i]
	}
	for i := range live {
		snapshot.Put(put(i))
	}
	file, err := snapshot.Encode()
	must(t, err)

	c := archive.NewChain(o.began, o.cluster)
	if to.TempDir = t.TempDir(); to.Plain {
		c = chain.New(o.began, o.cluster)
		must(t, os.Mkdir(to.Store.Path(c.Name), 0o700))
	}
	w := to.Create(c, "", "", revision)
	_, err = w.SaveBase(t.Context(), new(messages(fakesnapshot.Messages(file))), snapfile.Options{})
	must(t, err)
	var check chain.Check
	for second := range o.seconds + 1 {
		for revision < o.revisionAt(second) {
			events := []*mvccpb.Event{{Kv: put(random.IntN(o.keys))}}
			must(t, w.AddRevision(chain.Record{Time: o.timeAt(second), Revision: &pb.WatchResponse{Events: events}}))
		}
		check = chain.Check{Asked: o.timeAt(second), Answered: o.timeAt(second), Revision: revision}
		if o.auth != nil {
			check.Auth = o.auth(second)
		}
		must(t, w.AddCheck(check))
		must(t, w.Flush(t.Context()))
	}
	must(t, w.Publish(t.Context(), check.Asked, check, false))
	return c.Name, live
}

func plainDir(t *testing.T) archive.Destination {
	return archive.Destination{Store: objstore.NewDir(t.TempDir()), Plain: true}
}

// encrypted returns a destination with a new key, and a host that has its secret key.
func encrypted(t *testing.T, store objstore.Store, env []string) (archive.Destination, host) {
	recipient, identity := newKey(t)
	to := archive.Destination{Store: store}
	must(t, to.Recipients.Add(recipient))
	return to, newHost(t, env).with("QUORUMCTL_IDENTITY=" + identity)
}

// TestRestoreOfALongChain restores 60 MB of history over 1 MB of live data on a volume of 24 MB, from each kind of destination.
func TestRestoreOfALongChain(t *testing.T) {
	o := overwrites{cluster: 1, began: someDay, keys: 500, seconds: 100, inSecond: 300}
	t.Run("directory", func(t *testing.T) { restoreOnVolume(t, o, plainDir(t), newHost(t, nil), 24e6) })
	t.Run("encrypted directory", func(t *testing.T) {
		to, h := encrypted(t, objstore.NewDir(t.TempDir()), nil)
		restoreOnVolume(t, o, to, h, 24e6)
	})
	t.Run("bucket", func(t *testing.T) {
		bucket := s3test.Start(t)
		restoreOnVolume(t, o, archive.Destination{Store: bucket.Store(t, "backup")}, newHost(t, bucket.Env()), 24e6)
	})
}

// TestRestoreAtFullSize restores a history over 50 MB of live data on a volume of 400 MB. In the release gate, the history has 2 GB.
func TestRestoreAtFullSize(t *testing.T) {
	to, h := encrypted(t, objstore.NewDir(t.TempDir()), nil)
	restoreOnVolume(t, overwrites{cluster: 1, began: someDay, keys: 25_000, seconds: *historyMB / 10, inSecond: 5000}, to, h, 400e6)
}

// restoreOnVolume restores a tenth of a chain and then all of it, with the temporary files on the same small volume.
func restoreOnVolume(t *testing.T, o overwrites, to archive.Destination, h host, volumeBytes int) {
	volume := t.TempDir()
	mount(t, volume, fmt.Sprint("size=", volumeBytes))
	_, live := o.write(t, to)
	c := cluster.New(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t)})
	n, dir := c.Nodes[0], filepath.Join(volume, "data")
	restore := func(seconds int) (memory int) {
		must(t, os.RemoveAll(dir))
		began := time.Now()
		r, memory := h.with("TMPDIR="+volume).measure("snapshot", "restore", to.Store.Path(""), "--data-dir", dir, "-w", "json",
			"--initial-cluster", n.Name+"="+n.PeerURL(), "--time", o.timeAt(seconds).Format(time.DateTime))
		var result restoreResult
		if decode(t, r, &result); result.Chain.LastRevision != o.revisionAt(seconds) {
			t.Errorf("restored up to revision %d, want %d", result.Chain.LastRevision, o.revisionAt(seconds))
		}
		files, _ := filepath.Glob(filepath.Join(dir, "state", "*", "db"))
		info, err := os.Stat(files[0])
		must(t, err)
		t.Logf("%d MB of history: %d MB of memory, a database of %d MB, %v", seconds*o.inSecond*valueBytes/1e6, memory/1e6, info.Size()/1e6,
			time.Since(began).Round(time.Second))
		return memory
	}
	// The allowance is for the garbage collector's timing, and is half of what the smallest test adds to the history.
	if tenth, all := restore(o.seconds/10), restore(o.seconds); all > tenth+max(tenth/5, 27e6) {
		t.Errorf("the restore needs %d bytes of memory, and %d for a tenth of the history", all, tenth)
	}

	n.Wipe()
	must(t, os.CopyFS(n.Dir, os.DirFS(dir)))
	c.StartAll()
	client := c.Client()
	for i := 0; i < len(live); i += len(live) / 250 {
		got, err := client.Get(t.Context(), string(live[i].Key))
		must(t, err)
		if len(got.Kvs) != 1 || got.Kvs[0].Version != live[i].Version || !bytes.Equal(got.Kvs[0].Value, live[i].Value) {
			t.Fatalf("%s is not as in revision %d", live[i].Key, live[i].ModRevision)
		}
	}
}

var peakMemory = regexp.MustCompile(`VmHWM:\s*(\d+) kB`)

// measure runs a command that must succeed, and returns its peak resident memory. The figure of wait4 would include the test's own.
func (h host) measure(args ...string) (r cluster.Result, memory int) {
	h.t.Helper()
	var stdout, stderr strings.Builder
	cmd := exec.CommandContext(h.t.Context(), cluster.Quorumctl(h.t), args...)
	cmd.Env, cmd.Stdout, cmd.Stderr = h.env, &stdout, &stderr
	must(h.t, cmd.Start())
	for {
		status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid))
		match := peakMemory.FindSubmatch(status)
		if match == nil { // the process has ended
			break
		}
		kB, _ := strconv.Atoi(string(match[1]))
		memory = kB << 10
		time.Sleep(10 * time.Millisecond) // sets the sampling rate
	}
	if err := cmd.Wait(); err != nil || memory == 0 {
		h.t.Fatalf("%v, with %d bytes of memory\n%s", err, memory, &stderr)
	}
	return cluster.Result{Stdout: stdout.String(), Stderr: stderr.String()}, memory
}

// TestRestoreDownloadsOnlyItsPart restores the second 5 of a chain of 60 seconds.
func TestRestoreDownloadsOnlyItsPart(t *testing.T) {
	t.Parallel()
	bucket, o := s3test.Start(t), overwrites{cluster: 1, began: someDay, keys: 10, seconds: 60, inSecond: 3}
	name, _ := o.write(t, archive.Destination{Store: bucket.Store(t, "backup")})
	for _, limit := range []string{"--time=" + o.timeAt(5).Format(time.DateTime), fmt.Sprint("--revision=", o.revisionAt(5))} {
		var segments atomic.Int64
		proxy := bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
			if strings.Contains(r.URL.Path, ".revs") {
				segments.Add(1)
			}
			return s3test.Pass
		})
		got, r := newHost(t, proxy.Env()).restore(bucket.URL("backup/"+name), limit)
		const readAhead = 8
		if got.Chain.LastRevision != o.revisionAt(5) || segments.Load() > 7+readAhead {
			t.Errorf("%s: restored revision %d from %d segments\n%s", limit, got.Chain.LastRevision, segments.Load(), r.Stderr)
		}
	}
}

// TestThrottledReplay throttles all requests for a minute, once the replay has begun. No object may be downloaded twice.
func TestThrottledReplay(t *testing.T) {
	testkit.SkipIfShort(t, "takes more than a minute")
	t.Parallel()
	bucket, o := s3test.Start(t), overwrites{cluster: 1, began: someDay, keys: 10, seconds: 40, inSecond: 1}
	o.write(t, archive.Destination{Store: bucket.Store(t, "backup")})
	var since time.Time
	served := map[string]bool{}
	proxy := bucket.Proxy(t, func(_ int, r *http.Request) s3test.Fault {
		if since.IsZero() && strings.Contains(r.URL.Path, "/00000020-") {
			since = time.Now()
		}
		if time.Since(since) < time.Minute {
			return s3test.Throttle
		}
		if served[r.RequestURI] {
			t.Errorf("%s is requested again", r.RequestURI)
		}
		served[r.RequestURI] = true
		return s3test.Pass
	})
	got, r := newHost(t, proxy.Env()).with("AWS_MAX_ATTEMPTS=").restore(bucket.URL("backup"))
	if got.Chain.LastRevision != o.revisionAt(o.seconds) || !strings.Contains(r.Stderr, "SlowDown") {
		t.Errorf("restored up to revision %d\n%s", got.Chain.LastRevision, r.Stderr)
	}
}
