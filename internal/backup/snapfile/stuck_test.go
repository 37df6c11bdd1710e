package snapfile

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// stuck is a file on a share that does not answer.
type stuck struct{ end chan struct{} }

func (s stuck) Write([]byte) (int, error) {
	<-s.end
	return 0, errors.New("too late")
}

type endless struct{}

func (endless) Recv() (*pb.SnapshotResponse, error) {
	return &pb.SnapshotResponse{Blob: make([]byte, 512), RemainingBytes: 512}, nil
}

func TestStuckTarget(t *testing.T) {
	// On the real clock, a busy machine could make the stream time out before the write does.
	synctest.Test(t, func(t *testing.T) {
		s := stuck{make(chan struct{})}
		defer close(s.end)
		file, err := os.CreateTemp(t.TempDir(), "")
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		spool := newSpool(file)
		spool.writer = s
		if _, err := spool.receive(t.Context(), endless{}, Options{}.withDefaults()); !errors.Is(err, ErrStuck) {
			t.Error(err)
		}
	})
}

// TestUnsyncedIsNotDamaged: a snapshot that the disk did not take may read as anything. The server is not to blame for that.
func TestUnsyncedIsNotDamaged(t *testing.T) {
	f, err := os.Open("/proc/version") // cannot be synced, and is no snapshot
	if err != nil {
		t.Skip(err)
	}
	defer f.Close()
	if err := (&spool{file: f, durable: true}).verify(new(Summary)); err == nil || errors.Is(err, ErrDamaged) {
		t.Errorf("%v", err)
	}
}
