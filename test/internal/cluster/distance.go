package cluster

import (
	"io"
	"net"
	"slices"
	"strconv"
	"syscall"
	"time"
)

// relay passes on what comes to the address that it returns, each byte so much later, in both directions: a long line to a node that is near.
func relay(t T, to string, delay time.Duration) string {
	t.Helper()
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(ReservePort(t)))
	listener, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatalf("relay to %s: %v", to, err)
	}
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			from, err := listener.Accept()
			if err != nil {
				return // the listener is closed
			}
			go connect(from, to, delay)
		}
	}()
	return address
}

func connect(from net.Conn, to string, delay time.Duration) {
	there, err := net.Dial("tcp", to)
	if err != nil {
		from.(*net.TCPConn).SetLinger(0) // refused, as the node would have refused it
		from.Close()
		return
	}
	go carry(from, there, delay)
	carry(there, from, delay)
}

// underWay is how many pieces a line holds: more than a member has in flight.
const underWay = 4096

// carry ends with the connection that it reads from, and ends the other one behind the last byte.
func carry(from io.Reader, to io.WriteCloser, delay time.Duration) {
	type piece struct {
		bytes []byte
		due   time.Time
	}
	line := make(chan piece, underWay)
	go func() {
		defer close(line)
		for b := make([]byte, 64<<10); ; {
			n, err := from.Read(b)
			if n > 0 {
				line <- piece{slices.Clone(b[:n]), time.Now().Add(delay)}
			}
			if err != nil {
				return
			}
		}
	}()
	defer to.Close()
	for p := range line {
		if wait := time.Until(p.due); wait > 0 && delay < time.Millisecond { // Go's timers would round it up
			syscall.Nanosleep(new(syscall.NsecToTimespec(int64(wait))), nil)
		}
		time.Sleep(time.Until(p.due))
		if _, err := to.Write(p.bytes); err != nil {
			break
		}
	}
	for range line { // until the reader has noticed, too
	}
}
