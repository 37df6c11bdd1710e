package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestHealthAndStatus kills one leader after another. Exactly the running members are healthy while they are a quorum, and none afterwards.
func TestHealthAndStatus(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	for _, size := range []int{3, 5} {
		t.Run(fmt.Sprint(size, " members"), func(t *testing.T) {
			t.Parallel()
			c := cluster.Start(t, cluster.Config{Nodes: size})
			for running := size; running > size/2; running-- {
				c.AwaitHealthy()
				checkEndpointHealth(t, c, true)
				leader := c.Leader()
				checkEndpointStatus(t, c, leader)
				c.Nodes[leader].Kill()
			}
			checkEndpointHealth(t, c, false)
		})
	}
}

// endpointRow has the JSON fields of `endpoint health` and `endpoint status`.
type endpointRow struct {
	Endpoint string
	Health   bool
	Status   struct {
		Leader uint64
		Header struct {
			Member uint64 `json:"member_id"`
		}
	}
}

func endpointRows(t *testing.T, command string, endpoints []string) (rows map[string]endpointRow, code int) {
	t.Helper()
	r := cluster.Run(t, quorumctlPath(t), []string{"endpoint", command, "-w", "json", "--endpoints", strings.Join(endpoints, ",")}, testkit.Timeout)
	var list []endpointRow
	if err := json.Unmarshal([]byte(r.Stdout), &list); err != nil || len(list) != len(endpoints) {
		t.Fatalf("endpoint %s of %v: %v\n%s%s", command, endpoints, err, r.Stdout, r.Stderr)
	}
	rows = map[string]endpointRow{}
	for _, row := range list {
		rows[row.Endpoint] = row
	}
	return rows, r.Code
}

func checkEndpointHealth(t *testing.T, c *cluster.Cluster, quorum bool) {
	t.Helper()
	rows, code := endpointRows(t, "health", c.Endpoints())
	wantCode := 0
	for i, endpoint := range c.Endpoints() {
		want := quorum && c.Nodes[i].Running()
		if rows[endpoint].Health != want {
			t.Errorf("%s: healthy is %t, want %t", c.Nodes[i].Name, !want, want)
		}
		if !want {
			wantCode = 1
		}
	}
	if code != wantCode {
		t.Errorf("endpoint health exits with %d, want %d", code, wantCode)
	}
}

func checkEndpointStatus(t *testing.T, c *cluster.Cluster, leader int) {
	t.Helper()
	rows, code := endpointRows(t, "status", c.Endpoints(append(c.Followers(), leader)...))
	want := rows[c.Endpoints()[leader]].Status.Header.Member
	for endpoint, row := range rows {
		if code != 0 || want == 0 || row.Status.Leader != want {
			t.Errorf("endpoint status exits with %d, and %s names the leader %x, want %x", code, endpoint, row.Status.Leader, want)
		}
	}
}
