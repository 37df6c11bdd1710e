package tls

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestDoctorPrintsConnectionErrors(t *testing.T) {
	a := newAuthority(t)
	s := startSecured(t, a)
	endpoints, n := strings.Join(s.Endpoints(), ","), s.Nodes[s.Followers()[0]]
	await := func(pattern string) {
		var output string
		defer func() { t.Log(output) }()
		testkit.Eventually(t, "doctor prints "+pattern, func() bool {
			output = ctl(t, endpoints, append(s.client.clientFlags(), "--dial-timeout=20s", "--command-timeout=20s", "doctor")...).Stdout
			return regexp.MustCompile(pattern).MatchString(output)
		})
	}
	n.Stop()
	await(`\[member-down\] .*connection refused`)
	a.issueFor(s.members[n.Name], "127.0.0.2", time.Now().Add(-time.Hour), time.Now().AddDate(1, 0, 0))
	n.Start()
	await(`\[certificate\] The connection to ` + n.ClientURL() + ` fails: .*valid for 127.0.0.2`)
}
