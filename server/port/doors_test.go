package port

import (
	"io"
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
				share, _ := ShareOut(1024)
				doors := &Doors{Places: NewPlaces(share, "test", prometheus.NewRegistry()), Logger: hclog.NewNullLogger()}
				listener, server, serveHTTP := NewLocal(), grpc.NewServer(), new(http.Server).Serve
				if tc.onlyGRPC {
					serveHTTP = nil
				}
				served := make(chan error)
				go func() { served <- doors.Serve(listener, server.Serve, serveHTTP) }()
				client, err := listener.Dial(t.Context())
				testkit.Must(t, err)
				go func() { _, _ = io.Copy(io.Discard, client) }()
				_, err = io.WriteString(client, tc.sent)
				testkit.Must(t, err)
				time.Sleep(2 * firstRequestTimeout)

				began := time.Now()
				doors.Shut()
				server.Stop()
				testkit.Must(t, <-served)
				if took := time.Since(began); took > 0 {
					t.Errorf("the stop took %v", took)
				}
			})
		})
	}
}
