package local

import (
	"errors"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestAwaitPorts(t *testing.T) {
	nodes, err := FreeNodes(1, nil)
	testkit.Must(t, err)
	holder, err := net.Listen("tcp", address(nodes[0].PeerPort))
	testkit.Must(t, err)
	synctest.Test(t, func(t *testing.T) {
		if err := AwaitPorts(nodes); !errors.Is(err, ErrPortTaken) {
			t.Errorf("a port that stays in use: %v", err)
		}
		time.AfterFunc(time.Second, func() { holder.Close() })
		testkit.Must(t, AwaitPorts(nodes))
	})
}
