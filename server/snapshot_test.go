package server

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// takeSnapshot calls Snapshot and holds each message against what etcd sends. It returns the file, without the digest.
func takeSnapshot(t *testing.T, conn grpc.ClientConnInterface, revision int64) ([]byte, error) {
	t.Helper()
	stream, err := pb.NewMaintenanceClient(conn).Snapshot(testContext(t), &pb.SnapshotRequest{})
	if err != nil {
		return nil, err
	}
	var file, last []byte
	remaining := uint64(0)
	for {
		r, err := stream.Recv()
		if err == io.EOF {
			break
		}
		if err != nil {
			return file, err
		}
		checkHeader(t, r.Header, revision)
		size := uint64(len(r.Blob))
		if r.Version != "3.7.0" || size == 0 || remaining > 0 && (size != min(blobBytes, remaining) || r.RemainingBytes != remaining-size) {
			t.Fatalf("%d bytes, %d remaining, of version %q; %d remained before", size, r.RemainingBytes, r.Version, remaining)
		}
		remaining = r.RemainingBytes
		file, last = append(file, last...), r.Blob
	}
	if sum := sha256.Sum256(file); !bytes.Equal(sum[:], last) || remaining != 0 {
		t.Errorf("%d bytes with digest %x, the last message has %x", len(file), sum, last)
	}
	return file, nil
}

// checkFile lets bbolt check a file, and counts the rows in its bucket of keys.
func checkFile(t *testing.T, file []byte, keys int) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "snapshot")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{ReadOnly: true})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	err = db.View(func(tx *bbolt.Tx) error {
		for err := range tx.Check() {
			t.Error(err)
		}
		if n := tx.Bucket(backend.Key).Stats().KeyN; n != keys {
			t.Errorf("%d keys, want %d", n, keys)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestSnapshot(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	c := e.client(t)
	for i := range 20 {
		for _, learner := range []bool{false, true} { // a learner serves it, too
			n.change(func(s *raftnode.Status) { s.Learner = learner })
			file, err := takeSnapshot(t, e.dial(t), int64(i+1))
			if err != nil {
				t.Fatal(err)
			}
			checkFile(t, file, i)
			if err := <-n.givenBack; err != nil {
				t.Errorf("given back after %v", err)
			}
		}
		n.change(func(s *raftnode.Status) { s.Learner = false })
		put(t, c, fmt.Sprint("k", i), strings.Repeat("v", 3000*i))
	}
	r, err := c.SnapshotWithVersion(testContext(t))
	if err != nil {
		t.Fatal(err)
	}
	checkHeader(t, r.Header, 21)
	file, err := io.ReadAll(r.Snapshot)
	if err != nil || r.Version != "3.7.0" || len(file)%512 != sha256.Size {
		t.Fatalf("etcd's client gets %d bytes of version %q, %v", len(file), r.Version, err)
	}
	checkFile(t, file[:len(file)-sha256.Size], 20)
	text := ask(e.api, http.MethodGet, "/metrics").Body.String()
	want := `grpc_server_handled_total{grpc_code="OK",grpc_method="Snapshot",grpc_service="etcdserverpb.Maintenance",grpc_type="server_stream"} 41`
	if !strings.Contains(text, want+"\n") {
		t.Errorf("metrics lack %s", want)
	}
}

// Through the gateway each message is a line, whose field result has it.
func TestSnapshotThroughTheGateway(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	put(t, e.client(t), "k", strings.Repeat("v", 100_000))
	code, body, err := post(testContext(t), http.DefaultClient, e, "/v3/maintenance/snapshot", "{}")
	if err != nil || code != http.StatusOK {
		t.Fatalf("%d, %v", code, err)
	}
	var file []byte
	for lines := json.NewDecoder(strings.NewReader(body)); ; {
		var line struct {
			Result struct {
				Blob    []byte `json:"blob"`
				Version string `json:"version"`
			} `json:"result"`
		}
		if err := lines.Decode(&line); err == io.EOF {
			break
		} else if err != nil || line.Result.Version != "3.7.0" {
			t.Fatalf("%v, version %q", err, line.Result.Version)
		}
		file = append(file, line.Result.Blob...)
	}
	sum := sha256.Sum256(file[:len(file)-sha256.Size])
	if !bytes.HasSuffix(file, sum[:]) {
		t.Error("the digest is another one")
	}
	checkFile(t, file[:len(file)-sha256.Size], 1)
}

// exportingNode has no turn for the first calls of Export.
type exportingNode struct {
	*soloNode
	busy int
}

func (n *exportingNode) Export(ctx context.Context, recalled func(why error)) (*lentState, error) {
	if n.busy--; n.busy >= 0 {
		return nil, raftnode.ErrTooManyExports
	}
	return n.soloNode.Export(ctx, recalled)
}

func TestSnapshotWaitsForOtherSnapshots(t *testing.T) {
	e := serve(t, &exportingNode{newSoloNode(t), 2}, testConfig())
	if _, err := takeSnapshot(t, e.dial(t), 1); err != nil {
		t.Error(err)
	}
}

// twoExports sends two snapshots at a time, as a real node does.
type twoExports struct {
	*soloNode
	active atomic.Int32
}

func (n *twoExports) Export(ctx context.Context, recalled func(why error)) (*lentState, error) {
	if n.active.Add(1) > 2 {
		n.active.Add(-1)
		return nil, raftnode.ErrTooManyExports
	}
	state, err := n.soloNode.Export(ctx, recalled)
	if err == nil {
		state.giveBack = func(error) { n.active.Add(-1) }
	}
	return state, err
}

// putNoise makes the snapshot larger than a client's flow-control window and gRPC's queue.
func (r *readerRig) putNoise() {
	noise := make([]byte, 1<<20)
	_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
	required(r.node.Propose(r.t.Context(), &pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte("k"), Value: noise}}))(r.t)
}

// pausedSnapshot reads the first message of a snapshot. finish reads the others.
func pausedSnapshot(t *testing.T, conn *grpc.ClientConn) (finish func() error) {
	stream := required(pb.NewMaintenanceClient(conn).Snapshot(t.Context(), &pb.SnapshotRequest{}))(t)
	required(stream.Recv())(t)
	return func() error {
		for {
			if _, err := stream.Recv(); err == io.EOF {
				return nil
			} else if err != nil {
				return err
			}
		}
	}
}

// A stalled snapshot continues for as long as it harms nothing. A snapshot that waits ends only one of them.
func TestStalledSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &twoExports{soloNode: newSoloNode(t)}
		r := &readerRig{t: t, node: n.soloNode}
		r.edge, r.listener, _ = serveInMemory(t, n, testConfig())
		r.putNoise()
		first, second := pausedSnapshot(t, r.grpcConn()), pausedSnapshot(t, r.grpcConn())

		ctx, cancel := context.WithTimeout(t.Context(), snapshotPatience/2)
		defer cancel()
		_, err := required(pb.NewMaintenanceClient(r.grpcConn()).Snapshot(ctx, &pb.SnapshotRequest{}))(t).Recv()
		checkStatus(t, err, status.Error(codes.ResourceExhausted,
			"snapshot failed: this member is already sending 2 snapshots; use another member, or allow more time"))

		<-time.After(10 * snapshotPatience)
		if active := n.active.Load(); active != 2 {
			t.Fatalf("%d of 2 snapshots are left, although none was waiting", active)
		}
		testkit.Must(t, pausedSnapshot(t, r.grpcConn())())
		aborted, completed := first(), second()
		if aborted == nil {
			aborted, completed = completed, aborted
		}
		testkit.Must(t, completed)
		checkStatus(t, aborted, status.Error(codes.DeadlineExceeded, "snapshot failed: the client stopped reading the snapshot or reads "+
			"it too slowly, and another snapshot is waiting; try again with a faster destination"))
	})
}

func TestSnapshotRefused(t *testing.T) {
	n := newSoloNode(t)
	conn := serve(t, n, testConfig()).dial(t)
	for _, tc := range []struct {
		err  error
		want error
	}{
		{raftnode.ErrExportNoSpace, status.Error(codes.ResourceExhausted, "snapshot failed: this member's disk is nearly full, and "+
			"sending a snapshot needs additional space; use another member, or free space on that disk")},
		{fmt.Errorf("%w: row 5 is damaged", raftnode.ErrExportState), status.Error(codes.FailedPrecondition,
			"snapshot failed: the state of this member is being replaced: row 5 is damaged; use another member, or try again later")},
		{raftnode.ErrNotReady, rpctypes.ErrGRPCTimeoutWaitAppliedIndex},
	} {
		n.exportError = tc.err
		_, err := takeSnapshot(t, conn, 1)
		checkStatus(t, err, tc.want)
	}
}

// fillStore makes the store larger than what gRPC takes from a stream that is not read.
func fillStore(t *testing.T, e *edge) {
	t.Helper()
	noise := rand.New(rand.NewPCG(1, 1))
	value := make([]byte, 1<<20)
	for i := range value {
		value[i] = byte(noise.Uint32())
	}
	c := e.client(t)
	for i := range 4 {
		put(t, c, fmt.Sprint("large", i), string(value))
	}
}

// A client that goes away does not hold the state for long, nor does one whose state the member needs back. They get no digest, and hear
// why if they read on.
func TestSnapshotEndsEarly(t *testing.T) {
	n := newSoloNode(t)
	impatient := testConfig()
	impatient.snapshotPatience = 100 * time.Millisecond
	e, brief := serve(t, n, testConfig()), serve(t, n, impatient)
	fillStore(t, e)
	begin := func(ctx context.Context, e *edge) grpc.ServerStreamingClient[pb.SnapshotResponse] {
		t.Helper()
		stream, err := pb.NewMaintenanceClient(e.dial(t)).Snapshot(ctx, &pb.SnapshotRequest{})
		if err == nil {
			_, err = stream.Recv()
		}
		if err != nil {
			t.Fatal(err)
		}
		return stream
	}
	rest := func(stream grpc.ServerStreamingClient[pb.SnapshotResponse]) error {
		for {
			if r, err := stream.Recv(); err != nil {
				return err
			} else if r.RemainingBytes == 0 {
				t.Error("the file is complete")
			}
		}
	}

	idle := begin(testContext(t), brief)
	n.change(func(s *raftnode.Status) { s.LowOnSpace = true })
	if err := <-n.givenBack; err == nil {
		t.Error("given back without an error by a client that did not read")
	}
	checkStatus(t, rest(idle), status.Error(codes.DeadlineExceeded,
		"snapshot failed: the client stopped reading the snapshot or reads it too slowly, and this member's disk is nearly full; "+
			"try again with a faster destination"))

	recalled := begin(testContext(t), e)
	n.recalled(raftnode.ErrExportHoldsUp)
	if err := <-n.givenBack; err == nil {
		t.Error("given back without an error after it was recalled")
	}
	checkStatus(t, rest(recalled), status.Error(codes.Aborted, "snapshot failed: this member's state file must be remapped to grow, "+
		"and the snapshot was blocking that; try again, because the state file now has room to grow"))

	ctx, leave := context.WithCancel(testContext(t))
	begin(ctx, e)
	leave()
	if err := <-n.givenBack; err == nil {
		t.Error("given back without an error by a client that left")
	}

	begin(testContext(t), e)
	e.stop()
	if err := <-n.givenBack; err == nil {
		t.Error("given back without an error by a member that stops")
	}
}

// A row that fails its checksum ends the snapshot, and the member hears of it.
func TestSnapshotOfDamagedState(t *testing.T) {
	n := newSoloNode(t)
	e := serve(t, n, testConfig())
	put(t, e.client(t), "k", "sound")
	n.flush(t)
	var rot backend.Batch
	err := n.db.Read(func(tx *bbolt.Tx) error {
		k, v := tx.Bucket(backend.Key).Cursor().First()
		rot.Put(backend.Key, bytes.Clone(k), bytes.Replace(v, []byte("sound"), []byte("hound"), 1))
		return nil
	})
	if err == nil {
		err = n.db.Commit(&rot)
	}
	if err != nil {
		t.Fatal(err)
	}
	_, err = takeSnapshot(t, e.dial(t), 2)
	checkStatus(t, err, rpctypes.ErrGRPCCorrupt)
	if err := <-n.givenBack; !errors.Is(err, backend.ErrDamaged) {
		t.Errorf("the member hears of %v", err)
	}
}
