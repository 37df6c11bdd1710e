package hosts

import (
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestMain(m *testing.M) {
	Isolate()
	os.Exit(m.Run())
}

// TestTransfer checks only lower bounds of the duration, which hold on a busy machine too.
func TestTransfer(t *testing.T) {
	Require(t)
	network := NewNetwork(t, EthernetMTU)
	client, server := network.Add(), network.Add()
	var listener net.Listener
	testkit.Must(t, server.Do(func() (err error) {
		listener, err = net.Listen("tcp", server.IP+":80")
		return err
	}))
	defer listener.Close()
	const size = 100_000
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			conn.Write(make([]byte, size))
			conn.Close()
		}
	}()
	download := func(timeout time.Duration) error {
		conn, err := net.DialTimeout("tcp", server.IP+":80", timeout)
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = io.CopyN(io.Discard, conn, size)
		return err
	}
	for _, tc := range []struct {
		link  Link
		least time.Duration
	}{
		{Link{Delay: 50 * time.Millisecond}, 200 * time.Millisecond},
		{Link{BitsPerSecond: 2e6}, 400 * time.Millisecond},
		{Link{Loss: 0.02}, 0},
	} {
		network.SetAll(tc.link)
		begin := time.Now()
		testkit.Must(t, client.Do(func() error { return download(testkit.Timeout) }))
		if elapsed := time.Since(begin); elapsed < tc.least {
			t.Errorf("%+v: the download took %v, want at least %v", tc.link, elapsed, tc.least)
		}
	}

	network.SetAll(Link{Loss: 1})
	if client.Do(func() error { return download(200 * time.Millisecond) }) == nil {
		t.Error("a download crossed a link that is cut")
	}
	if err := download(testkit.Timeout); err != nil {
		t.Errorf("the test process cannot reach a host whose other links are cut: %v", err)
	}
}

func TestSchedule(t *testing.T) {
	l, now, packet := newLink(), time.Now(), make([]byte, 1000)
	l.settings.Store(&Link{Delay: time.Second, BitsPerSecond: 200_000, Drop: func(p []byte) bool { return len(p) > len(packet) }})
	if _, ok := l.schedule(make([]byte, 1001), now); ok {
		t.Error("Drop had no effect")
	}
	for i := range 3 {
		want := time.Second + time.Duration(i+1)*40*time.Millisecond
		if due, ok := l.schedule(packet, now); !ok || due.Sub(now) != want {
			t.Errorf("packet %d is due after %v (sent: %t), want %v", i, due.Sub(now), ok, want)
		}
	}
	if _, ok := l.schedule(packet, now); ok {
		t.Error("a full queue accepted a packet")
	}
}

func TestVolumeFillsUp(t *testing.T) {
	Require(t)
	dir := filepath.Join(t.TempDir(), "volume")
	testkit.Must(t, os.Mkdir(dir, 0o700))
	MountExt4(t, dir, 16<<20)
	testkit.Must(t, os.WriteFile(filepath.Join(dir, "small"), make([]byte, 8<<20), 0o600))
	if err := os.WriteFile(filepath.Join(dir, "large"), make([]byte, 8<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
}
