package browser

import (
	"testing"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

func TestZonesAreShown(t *testing.T) {
	t.Parallel()
	browser := start(t)
	c := cluster.New(t, cluster.Config{Nodes: 5, Program: cluster.QuorumKV(t), InMemory: true})
	for i, zone := range []string{"eu-central-1a", "eu-central-1a", "eu-central-1b", "eu-central-1b", "cloud"} {
		c.Nodes[i].Set("--zone="+zone, "--leader-priority=eu-central-1a=2,cloud=0")
	}
	c.StartAll()
	address := c.Nodes[2].ClientURL() + "/ui"
	p := visit(t, browser, address, address, views[0])
	p.await(t, says("meaning", "The cluster survives the loss of any one zone")+" && "+says("members", "zone cloud, priority 0"))
	p.screenshots(t, "zones")

	c.Nodes[4].Kill()
	p.await(t, says("meaning", "Losing eu-central-1a or eu-central-1b would lose quorum")+" && "+says("members", "zone cloud"))
	p.screenshots(t, "zones-degraded")

	// A member validates its own zone, but shows whatever its peers report.
	evaluate[any](t, p, `void import("./overview.js").then(({showPicture}) => {
		showPicture({state: "well", tasks: [], events: [], members: [{id: "1", name: "n", zone: "<b>z</b>", answers: true}]});
		document.body.dataset.zone = document.querySelector("#members .placement").textContent;
	})`)
	p.await(t, `document.body.dataset.zone === "zone <b>z</b>"`)
}
