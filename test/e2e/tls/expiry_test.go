package tls

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestExpiryInMonitoring: top and the metrics warn when the server does, which depends on the certificate's lifetime.
func TestExpiryInMonitoring(t *testing.T) {
	const left, ports = 60 * time.Hour, 2 // clients and peers share the certificate
	for name, c := range map[string]struct {
		lifetime, notice time.Duration
		verdict          string
		problems         float64
	}{
		"one year":    {365 * 24 * time.Hour, 14 * 24 * time.Hour, "n1 needs attention", ports},
		"short-lived": {65 * time.Hour, 13 * time.Hour, "The cluster is healthy", 0},
	} {
		t.Run(name, func(t *testing.T) {
			a, end := newAuthority(t), time.Now().Add(left)
			m, app := a.member("n1"), a.client("app")
			a.issueFor(m, "127.0.0.1", end.Add(-c.lifetime), end)
			n := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Secure: true, TLS: app.config(), Flags: m.flags()}).Nodes[0]
			if r := ctl(t, n.ClientURL(), append(app.clientFlags(), "--command-timeout=20s", "top")...); !strings.Contains(r.Stdout, c.verdict) {
				t.Errorf("top does not say %q:\n%s%s", c.verdict, r.Stdout, r.Stderr)
			}
			metrics, err := n.Get("/metrics")
			if err != nil {
				t.Fatal(err)
			}
			for metric, want := range map[string]float64{
				`quorumkv_file_problems{kind="certificates"}`:                        c.problems,
				`quorumkv_tls_expiry_notice_seconds{side="peer",what="certificate"}`: c.notice.Seconds(),
			} {
				if line := fmt.Sprintf("%s %g\n", metric, want); !strings.Contains(metrics, line) {
					t.Errorf("/metrics lacks %s", line)
				}
			}
		})
	}
}
