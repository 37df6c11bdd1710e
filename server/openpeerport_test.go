package server

import (
	"net/url"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

func TestDoctorFindsAnOpenPeerPort(t *testing.T) {
	for name, tc := range map[string]struct {
		listen, ca     string
		noUsers, quick bool
		want           bool
	}{
		"plain":            {listen: "http://10.0.0.1:2380", want: true},
		"all addresses":    {listen: "http://0.0.0.0:2380", want: true},
		"plain beside TLS": {listen: "https://10.0.0.1:2380,http://10.0.0.1:2380", ca: "ca.crt", want: true},
		"TLS without a CA": {listen: "https://10.0.0.1:2380", want: true},
		"mTLS":             {listen: "https://10.0.0.1:2380", ca: "ca.crt"},
		"loopback":         {listen: "http://127.0.0.1:2380,http://localhost:2381,http://[::1]:2380,unix://peers:0"},
		"no users":         {listen: "http://10.0.0.1:2380", noUsers: true},
		"quorumctl status": {listen: "http://10.0.0.1:2380", quick: true},
	} {
		n, e := serveUsers(t, func(cfg *edgeConfig) {
			cfg.ListenPeerURLs, cfg.PeerTLS.TrustedCAFile = nil, tc.ca
			for raw := range strings.SplitSeq(tc.listen, ",") {
				cfg.ListenPeerURLs = append(cfg.ListenPeerURLs, *required(url.Parse(raw))(t))
			}
		})
		conn := e.dial(t)
		ctx := tokenFor(t, conn, "root")
		if tc.noUsers {
			noErrors(t, errorOf(pb.NewAuthClient(conn).AuthDisable(ctx, &pb.AuthDisableRequest{})))
		}
		report, err := diagrpc.Diagnose(ctx, conn, &diagrpc.DiagnoseRequest{Quick: tc.quick})
		noErrors(t, err)
		if found := slices.ContainsFunc(report.Findings, func(f diagrpc.Finding) bool { return f.Rule == "open-peer-port" }); found != tc.want {
			t.Errorf("%s: findings %v of members %v", name, report.Findings, n.View().Members)
		}
	}
}
