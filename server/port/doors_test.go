package port

import (
	"io"
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"
	"golang.org/x/net/http2"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/port/porttest"
)

// stalledClient connects to a new port, sends a text, and stays silent for a while.
func stalledClient(t *testing.T, sent string, onlyGRPC bool) (*Doors, *grpc.Server, net.Conn) {
	share, _ := ShareOut(1024)
	doors := &Doors{Places: NewPlaces(share, "test", prometheus.NewRegistry()), Logger: hclog.NewNullLogger()}
	listener, server, serveHTTP := NewLocal(), grpc.NewServer(), new(http.Server).Serve
	if onlyGRPC {
		serveHTTP = nil
	}
	served := make(chan error)
	go func() { served <- doors.Serve(listener, server.Serve, serveHTTP) }()
	t.Cleanup(func() {
		doors.Shut()
		server.Stop()
		testkit.Must(t, <-served)
	})
	client, err := listener.Dial(t.Context())
	testkit.Must(t, err)
	go func() { _, _ = io.Copy(io.Discard, client) }()
	_, err = io.WriteString(client, sent)
	testkit.Must(t, err)
	time.Sleep(firstByteTimeout / 2)
	return doors, server, client
}

func TestUnfinishedHandshakeDoesNotDelayAStop(t *testing.T) {
	for name, tc := range map[string]struct {
		sent     string
		onlyGRPC bool
	}{
		"only the preface":      {sent: clientPreface},
		"part of the SETTINGS":  {sent: clientPreface + "\x00\x00\x06\x04"},
		"no request":            {sent: string(porttest.Frames(t, func(*http2.Framer) {}))},
		"text on the peer port": {sent: "hello\n", onlyGRPC: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				doors, server, _ := stalledClient(t, tc.sent, tc.onlyGRPC)
				began := time.Now()
				doors.Shut()
				server.Stop()
				if took := time.Since(began); took > 0 {
					t.Errorf("the stop took %v", took)
				}
			})
		})
	}
}

func TestConnectionWithALateHandshakeIsLeftToDrain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		doors, _, client := stalledClient(t, clientPreface, false)
		request := porttest.Headers(":method", "POST", ":path", "/a/b", "content-type", "application/grpc")
		_, err := client.Write(porttest.Frames(t, request)[len(clientPreface):])
		testkit.Must(t, err)
		synctest.Wait()
		doors.Shut()
		testkit.Must(t, http2.NewFramer(client, nil).WritePing(false, [8]byte{}))
	})
}
