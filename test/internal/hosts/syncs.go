package hosts

import (
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// SyncDelay is the time that is added to each fsync and fdatasync on a host.
type SyncDelay struct{ delay atomic.Int64 }

// DelaySyncs changes h.Enter so that the syncs of the host's processes wait for the test process. It needs Linux 5.19.
func DelaySyncs(t cluster.T, h *Host) *SyncDelay {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatalf("delay syncs: %v", err)
	}
	address := &net.UnixAddr{Name: "@syncs-" + h.IP} // an abstract socket is private to the test's network namespace
	socket, err := net.ListenUnixgram("unixgram", address)
	if err != nil {
		t.Fatalf("delay syncs: %v", err)
	}
	h.Enter = append([]string{self, interceptArg, address.Name}, h.Enter...)
	d := &SyncDelay{}
	t.Cleanup(func() {
		socket.Close()
		d.Set(0)
	})
	go func() {
		for {
			listener, err := receiveListener(socket)
			if err != nil {
				return
			}
			go serveSyncs(listener, d.wait)
		}
	}()
	return d
}

// Set changes the delay, also for the syncs that are waiting. It is safe from any goroutine.
func (d *SyncDelay) Set(delay time.Duration) { d.delay.Store(int64(delay)) }

func (d *SyncDelay) wait() {
	const recheck = 50 * time.Millisecond
	for begin := time.Now(); ; {
		left := time.Duration(d.delay.Load()) - time.Since(begin)
		if left <= 0 {
			return
		}
		time.Sleep(min(left, recheck))
	}
}
