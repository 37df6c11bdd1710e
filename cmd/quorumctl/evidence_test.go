package main

import (
	"bytes"
	"net"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/check"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func outputOf(command, endpoints string) (output string, code int) {
	var stdout, stderr bytes.Buffer
	a := newApp(strings.NewReader(""), &stdout, &stderr, nil)
	a.loads.Perf["s"], a.loads.PerfDuration = check.PerfLoad{Rate: 1, Clients: 1}, 500*time.Millisecond
	code = a.run(append(strings.Fields(command), "--endpoints", endpoints))
	return stdout.String() + stderr.String(), code
}

func TestDoctorReportsSilentEndpoints(t *testing.T) {
	t.Parallel()
	dead := fakeserver.DeadAddress(t)
	if output, code := outputOf("doctor", fakeserver.Start(t).Address+","+dead); code != 3 || !strings.Contains(output, "[endpoint-down] The connection to "+dead) {
		t.Errorf("exit code %d:\n%s", code, output)
	}
}

// A peer port serves gRPC, but none of etcd's services.
func TestPeerPortAsEndpoint(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	testkit.Must(t, err)
	server := grpc.NewServer()
	go server.Serve(l)
	defer server.Stop()
	for _, command := range []string{"status", "doctor", "endpoint status", "lease list", "user list", "get k --user a:b"} {
		if output, code := outputOf(command, l.Addr().String()); code == 0 || !strings.Contains(output, "peer port") {
			t.Errorf("%s: exit code %d:\n%s", command, code, output)
		}
	}
}

func TestPerfFailsIfItsKeysRemain(t *testing.T) {
	f := fakeserver.Start(t)
	f.Fail("DeleteRange", codes.Internal, "no deletes")
	if output, code := outputOf("check perf", f.Address); code != 1 || !strings.Contains(output, "Cleanup failed") {
		t.Errorf("exit code %d:\n%s", code, output)
	}
}
