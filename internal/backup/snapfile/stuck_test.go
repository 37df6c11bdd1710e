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

func (stuck) reserve(int64) error { return nil }

type endless struct{}

func (endless) Recv() (*pb.SnapshotResponse, error) {
	return &pb.SnapshotResponse{Blob: make([]byte, 512), RemainingBytes: 512}, nil
}

func TestStuckTarget(t *testing.T) {
	// On the real clock, a busy machine could make the stream time out before the write does.
	synctest.Test(t, func(t *testing.T) {
		s := stuck{make(chan struct{})}
		defer close(s.end)
		if _, err := receive(t.Context(), endless{}, s, Options{}.withDefaults()); !errors.Is(err, ErrStuck) {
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
	if _, err := (&target{file: f}).sync(); err == nil || errors.Is(err, ErrDamaged) {
		t.Errorf("%v", err)
	}
}
