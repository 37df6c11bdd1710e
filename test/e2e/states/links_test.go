package states

import (
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// A throttled connection carries a piece in each pause, 40 KB/s, which is enough for everything but a snapshot.
	pieceBytes, piecePause = 4 << 10, 100 * time.Millisecond
	// bulkPieces is how many full pieces in a row show that a connection carries a snapshot.
	bulkPieces = 10
)

// peerLinks relays the connections to peer ports, so that a test can hold up a snapshot.
type peerLinks struct {
	throttled atomic.Bool
	sawBulk   atomic.Bool // while throttled
}

// intercept takes a node's peer address, and moves the node behind it.
func (l *peerLinks) intercept(t *testing.T, n *cluster.Node) {
	behind := fmt.Sprintf("127.0.0.1:%d", cluster.ReservePort(t))
	scheme, _, _ := strings.Cut(n.PeerURL(), "://")
	n.Set("--listen-peer-urls=" + scheme + "://" + behind)
	listener, err := net.Listen("tcp", n.PeerAddr)
	testkit.Must(t, err)
	t.Cleanup(func() { listener.Close() })
	go func() {
		for {
			near, err := listener.Accept()
			if err != nil {
				return
			}
			far, err := net.Dial("tcp", behind)
			if err != nil {
				near.Close()
				continue
			}
			go l.carry(near, far)
			go l.carry(far, near)
		}
	}()
}

func (l *peerLinks) carry(from io.Reader, to io.WriteCloser) {
	defer to.Close()
	piece := make([]byte, pieceBytes)
	for full := 0; ; {
		n, readErr := from.Read(piece)
		if _, err := to.Write(piece[:n]); err != nil || readErr != nil {
			return
		}
		if n < pieceBytes || !l.throttled.Load() {
			full = 0
			continue
		}
		if full++; full == bulkPieces {
			l.sawBulk.Store(true)
		}
		time.Sleep(piecePause)
	}
}
