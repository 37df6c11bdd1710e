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

	for name, cut := range map[string]func(){
		"uplink": func() { network.SetUplink(server, Link{Loss: 1}) },
		"ToPort": func() { network.Set(client, server, Link{Drop: ToPort(80)}) },
		"IsSYN":  func() { network.Set(client, server, Link{Drop: IsSYN}) },
	} {
		cut()
		if client.Do(func() error { return download(200 * time.Millisecond) }) == nil {
			t.Errorf("%s: the download was not blocked", name)
		}
		network.Reset()
		testkit.Must(t, client.Do(func() error { return download(testkit.Timeout) }))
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

func TestNameFollowsAddress(t *testing.T) {
	Require(t)
	network := NewNetwork(t, EthernetMTU)
	h := network.Add()
	for range 2 {
		network.Publish(h)
		if addresses, err := net.LookupHost(h.Name); err != nil || addresses[0] != h.IP {
			t.Fatalf("%s resolves to %v, %v; want %s", h.Name, addresses, err, h.IP)
		}
		if _, err := net.DialTimeout("tcp", h.Name+":80", testkit.Timeout); !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("got %v, want a refusal from the host", err)
		}
		network.Renumber(h)
	}
}

func TestSlowSync(t *testing.T) {
	Require(t)
	const delay = 300 * time.Millisecond
	h := NewNetwork(t, EthernetMTU).Add()
	DelaySyncs(t, h).Set(delay)
	begin := time.Now()
	testkit.Must(t, run(append(h.Enter, "sync", t.TempDir())...))
	if elapsed := time.Since(begin); elapsed < delay {
		t.Errorf("the sync took %v, want at least %v", elapsed, delay)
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

func TestFillAndFreeze(t *testing.T) {
	Require(t)
	dir := t.TempDir()
	volume := MountExt4(t, dir, 16<<20)
	write := func(bytes int) error { return os.WriteFile(filepath.Join(dir, "file"), make([]byte, bytes), 0o600) }
	volume.Fill(2 << 20)
	testkit.Must(t, write(1<<20))
	volume.Fill(0)
	if err := write(3 << 19); !errors.Is(err, syscall.ENOSPC) {
		t.Errorf("got %v, want ENOSPC", err)
	}
	volume.Reset()

	volume.Freeze()
	written := make(chan error, 1)
	go func() { written <- write(4 << 20) }()
	select {
	case err := <-written:
		t.Fatalf("a write to a frozen volume returned %v", err)
	case <-time.After(200 * time.Millisecond):
	}
	volume.Reset()
	testkit.Must(t, <-written)
}
