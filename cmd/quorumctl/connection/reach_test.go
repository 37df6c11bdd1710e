package connection

import (
	"context"
	"net"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/judge"
)

func TestReachLine(t *testing.T) {
	dial := func(err error) error { return &net.OpError{Op: "dial", Net: "tcp", Err: err} }
	refused := dial(os.NewSyscallError("connect", syscall.ECONNREFUSED))
	for _, c := range []struct {
		endpoint string
		probe    error
		want     []string // parts of the line
	}{
		{"127.0.0.1:2379", refused, []string{"127.0.0.1:2379 refused", "Check that the server is running"}}, // a new server there would split the cluster
		{"10.0.0.7:2379", refused, []string{"10.0.0.7:2379 refused", "--endpoints"}},
		{"10.0.0.7:2379", dial(context.DeadlineExceeded), []string{"10.0.0.7:2379 timed out", "firewall"}},
		{"10.0.0.7:2379", dial(os.ErrDeadlineExceeded), []string{"10.0.0.7:2379 timed out"}},
		{"nowhere:1", dial(&net.DNSError{Err: "no such host", Name: "nowhere"}), []string{`"nowhere"`, "no address"}},
		{"nowhere", dial(&net.AddrError{Err: "missing port in address"}), []string{"missing port", "host:port"}},
		{"10.0.0.7:2379", dial(syscall.ENETUNREACH), []string{"cannot be reached", "network is unreachable"}},
		{"https://10.0.0.7:2379", &handshakeError{err: context.DeadlineExceeded}, []string{"TLS handshake timed out", "waiting to join"}},
		{"10.0.0.7:2379", nil, []string{"no response within 5s (--command-timeout)"}},
	} {
		r := reach{waited: 5 * time.Second, limit: "--command-timeout"}
		line := r.line(c.endpoint, c.probe, judge.Silent)
		for _, part := range append(c.want, c.endpoint) {
			if !strings.Contains(line, part) {
				t.Errorf("%s, %v: %q lacks %q", c.endpoint, c.probe, line, part)
			}
		}
	}
}

func TestNetworkAddress(t *testing.T) {
	for endpoint, want := range map[string]string{
		"h:1": "tcp h:1", "http://h:1": "tcp h:1", "https://h:1/": "tcp h:1", "[::1]:1": "tcp [::1]:1",
		"unix:///run/s": "unix /run/s", "unix://rel": "unix rel", "unix:rel": "unix rel", "unixs:///run/s": "unix /run/s",
		"nonsense": "tcp nonsense", "": "tcp ",
	} {
		if network, address := networkAddress(endpoint); network+" "+address != want {
			t.Errorf("networkAddress(%q) = %s %s, want %s", endpoint, network, address, want)
		}
	}
}

func TestHintsDoNotBlameAHungMember(t *testing.T) {
	if line := (reach{login: true}).line("10.0.0.7:2379", nil, judge.Silent); !strings.Contains(line, "login needs a quorum") {
		t.Errorf("after a login without a response: %s", line)
	}
	if got := hints(status.Error(codes.Unavailable, "too many connections"), reach{}); len(got) != 1 || !strings.Contains(got[0], "idle clients") {
		t.Errorf("at the connection limit: %q", got)
	}
}
