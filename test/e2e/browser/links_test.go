package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// linksShown is true if the matrix has a round trip for every link except the given ones, such as "n1 n2 broken".
func linksShown(members int, exceptions ...string) string {
	return fmt.Sprintf(`document.querySelectorAll("#links td:not(.self)").length === %d && [...document.querySelectorAll("#links td:not(.self)")]
		.filter((td) => !/\d m?s$/.test(td.textContent))
		.map((td) => [td.parentNode.cells[0], td.closest("table").rows[0].cells[td.cellIndex], td].map((e) => e.textContent).join(" "))
		.join() === %s`, members*(members-1), quoted(strings.Join(exceptions, ",")))
}

// No member can dial one follower. The web UI and `status --links` both show those directions as broken, and no other.
func TestLinkMatrix(t *testing.T) {
	t.Parallel()
	for _, members := range []int{3, 5} {
		t.Run(fmt.Sprint(members, " members"), func(t *testing.T) {
			t.Parallel()
			browser := start(t)
			c := cluster.Start(t, cluster.Config{Nodes: members, Program: cluster.QuorumKV(t), InMemory: true, Movable: true})
			followers, address := c.Followers(), c.Nodes[c.Leader()].ClientURL()
			from, to := c.Nodes[followers[0]], c.Nodes[followers[1]]
			p := visit(t, browser, address+"/ui", address+"/ui", views[0])
			p.await(t, displayed("links", "")+" && "+linksShown(members))
			p.screenshots(t, fmt.Sprint("links-", members))

			// Established connections survive the renaming of a Unix socket, so only the restarted member loses its connections.
			socket := filepath.Join(filepath.Dir(to.Dir), to.PeerAddr)
			testkit.Must(t, os.Rename(socket, socket+".hidden"))
			from.Stop()
			from.Restart()
			var broken []string
			for _, n := range c.Nodes {
				if n != to {
					broken = append(broken, n.Name+" "+to.Name+" broken")
				}
			}
			p.await(t, linksShown(members, broken...))
			p.screenshots(t, fmt.Sprint("links-", members, "-broken"))
			r := cluster.Run(t, cluster.Quorumctl(t), []string{"--endpoints", address, "status", "--links"}, time.Minute)
			if !regexp.MustCompile(`(?m)^`+from.Name+` .*BROKEN`).MatchString(r.Stdout) || strings.Count(r.Stdout, "BROKEN") != len(broken) {
				t.Errorf("status --links must show only the links to %s as broken: %+v", to.Name, r)
			}
			testkit.Must(t, p.look(views[2]))
			if !evaluate[bool](t, p, `document.getElementById("links").getBoundingClientRect().right <= 390`) {
				t.Error("the matrix does not fit on a phone")
			}

			testkit.Must(t, os.Rename(socket+".hidden", socket))
			p.await(t, linksShown(members))

			// Older members report no links, and names are untrusted.
			evaluate[any](t, p, `void import("./links.js").then(({showLinks}) => {
				showLinks({members: [{id: "1", name: "<img>"}, {id: "2", name: "b"}]});
				document.body.dataset.older = `+linksShown(2, "<img> b unknown", "b <img> unknown")+`;
			})`)
			p.await(t, `document.body.dataset.older === "true"`)
			p.staysText(t)
		})
	}
}
