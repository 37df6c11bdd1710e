package e2e

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// startZones starts one member in each of the zones, which prefer east and avoid cloud.
func startZones(t *testing.T, zones ...string) *cluster.Cluster {
	t.Helper()
	t.Parallel()
	onlyQuorumKV(t)
	c := cluster.New(t, cluster.Config{Nodes: len(zones), InMemory: true})
	for i, n := range c.Nodes {
		n.Set("--zone="+zones[i], "--leader-priority=east=2,cloud=0")
	}
	c.StartAll()
	return c
}

func TestZones(t *testing.T) {
	c := startZones(t, "cloud", "west", "east")
	all, west, east := c.Endpoints(), c.Nodes[1], c.Nodes[2]
	const safe = `Zones: cloud \(1 voter\), east \(1\), west \(1\)\.\s+The\s+cluster\s+survives\s+the\s+loss\s+of\s+any\s+one\s+zone`
	awaitOutput(t, all, "status", 0, `(?s)ZONE +PRIORITY\n.* cloud +0\n.* west +1\nn3 +leader .* east +2\n`)
	awaitOutput(t, all, "doctor", 0, safe)
	awaitOutput(t, all, "top", 0, `(?s)`+safe+`.*ZONE +PRIORITY`)
	awaitOutput(t, all, "status --can-stop east -w json", 0, `"zone": ?"east",\s*"canStop": ?true`)
	awaitOutput(t, all, "status --can-stop north", 128, "matches no member and no zone")
	awaitBody(t, east, "/metrics", `quorumkv_zone_loss_margin\{zone="east"\} 0`)

	west.Stop()
	awaitOutput(t, all, "status", 0, `(?s)Losing\s+cloud\s+or\s+east\s+would\s+lose\s+quorum.*unreachable .* west`)
	awaitOutput(t, all, "status --can-stop east", 3, "Zone east cannot be stopped")
	awaitOutput(t, all, "status --can-stop west", 0, "Zone west can be stopped")
	awaitBody(t, east, "/metrics", `quorumkv_zone_loss_margin\{zone="east"\} -1`)

	west.Set("--zone=east")
	west.Start()
	awaitOutput(t, all, "doctor", 3, `\[zone-quorum\] .*losing east would lose quorum`)
}

// A member is rolled back to the previous release and loses its zone. Then it is upgraded, and gets its zone back.
func TestZonesBesideAnOlderMember(t *testing.T) {
	old := previousRelease(t)
	c := startZones(t, "cloud", "west", "east")
	all, n := c.Endpoints(), c.Nodes[1]
	awaitOutput(t, all, "status", 0, `n3 +leader`)
	n.Stop()
	n.Unset("--zone", "--leader-priority")
	n.Use(old.Server)
	n.Start()
	awaitOutput(t, all, "doctor", 3, `(?s)\[zone-missing\] .*not n2.*the effect of a zone outage is unknown`)
	awaitOutput(t, all, "status --can-stop east", 3, "a voter without a zone counts as being in this one")
	testkit.Eventually(t, "the leader exports the voters' margin, but no margin of a zone", func() bool {
		metrics, _ := c.Nodes[2].Get("/metrics")
		return strings.Contains(metrics, "\nquorumkv_voters_margin 1") && !strings.Contains(metrics, "quorumkv_zone_loss_margin{")
	})
	awaitOutput(t, all, "move-leader "+fmt.Sprintf("%x", c.MemberIDs()[1]), 0, "")
	awaitOutput(t, all, "doctor", 3, `\[zone-missing\]`) // also under a leader without a zone

	n.Stop()
	n.Set("--zone=west")
	n.Use(cluster.QuorumKV(t))
	n.Start()
	awaitOutput(t, all, "doctor", 0, "survives the loss of any one zone")
}

func TestLocalClusterWithZones(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	dir, port := t.TempDir(), cluster.ReserveLocalPorts(t, 5)
	run := func(want string, flags ...string) {
		c := cluster.Background(t, cluster.QuorumKV(t).Path, append([]string{"cluster", "--data-dir", dir, "--port", fmt.Sprint(port)}, flags...))
		c.AwaitLine("Ctrl-C stops all members", testkit.Timeout)
		awaitOutput(t, []string{fmt.Sprint("127.0.0.1:", port)}, "doctor", 0, want)
		stopLocalCluster(c)
	}
	run(regexp.QuoteMeta("Zones: 1 (1 voter), no (1), null (1)"), "--zones=1,no,null") // YAML reads these names as other types unless they are quoted
	refused := cluster.Run(t, cluster.QuorumKV(t).Path, []string{"cluster", "--data-dir", dir, "--zones=a"}, testkit.Timeout)
	if refused.Code != 2 || !strings.Contains(refused.Stderr, "add --nodes") {
		t.Fatalf("--zones alone must not shrink a cluster: exit code %d\n%s", refused.Code, refused.Stderr)
	}
	run(regexp.QuoteMeta("Zones: a (2 voters), b (2), c (1)"), "--zones=a,a,b,b,c", "--nodes=5")
}
