package browser

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/cli/buildinfo"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// top runs quorumctl top, which has to end with that code and to print what matches each pattern.
func top(t *testing.T, n *cluster.Node, flags string, code int, patterns ...string) {
	t.Helper()
	args := append([]string{"top", "--command-timeout=30s", "--endpoints=" + n.ClientURL()}, strings.Fields(flags)...)
	r := cluster.Run(t, cluster.Quorumctl(t), args, time.Minute)
	out := r.Stdout + r.Stderr
	if r.Code != code || strings.ContainsAny(out, "\x1b\a") {
		t.Errorf("top %s: exit code %d, %q", flags, r.Code, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile(pattern).MatchString(out) {
			t.Errorf("top %s: no %s in\n%s", flags, pattern, out)
		}
	}
}

// TestClients: the page and the terminal both show who has an election and who waits, leases, watches and the busiest keys.
func TestClients(t *testing.T) {
	c, n, p := startPage(t, 1)
	client, ctx := c.Client(), t.Context()
	for _, candidate := range []string{"first", "second\x1b[31m"} {
		lease, err := client.Grant(ctx, 600)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := client.Put(ctx, fmt.Sprintf("chair/%x", lease.ID), candidate, clientv3.WithLease(lease.ID)); err != nil {
			t.Fatal(err)
		}
	}
	<-client.Watch(ctx, "shop/", clientv3.WithPrefix(), clientv3.WithCreatedNotify())

	evaluate[any](t, p, `location.hash = "clients"`)
	for element, text := range map[string]string{"locks": `second\x1b[31m`, "leases": "chair/", "watches": "shop/…", "busiest": "chair/"} {
		p.await(t, says(element, text))
	}
	p.screenshots(t, "clients")
	p.await(t, says("where", buildinfo.Release)+" && "+says("where", "etcd API "+version.Version))
	top(t, n, "", 0, "The cluster is healthy", n.Name+" +leader", `\(QuorumKV \d+\.\d+\.\d+\S*, etcd API 3\.\d+\.\d+\)`)
	top(t, n, "--clients", 0, `chair +first +second\\x1b\[31m`, `of 600s +chair/`, `127.0.0.1:\d+ +- +shop/\.\.\.`, `WRITTEN\nchair/ `)
}

// TestOneStream: the clients are shown and kept up to date by the stream alone, and the page never has two. An update leaves a reader in place.
func TestOneStream(t *testing.T) {
	c, _, p := startPage(t, 1, "--ui-writes")
	grant := func(seconds int64) string {
		lease, err := c.Client().Grant(t.Context(), seconds)
		if err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%x", lease.ID)
	}
	first := grant(600)
	evaluate[any](t, p, `(() => {
		const send = window.fetch;
		let last;
		window.asked = [];
		window.fetch = (path, options) => {
			asked.push(path + options.body + (last && !last.aborted ? " beside another stream" : ""));
			last = options.signal;
			document.body.dataset.asked = asked.length;
			return send(path, options);
		};
		location.hash = "clients";
	})()`)
	p.await(t, says("leases", first))
	p.hears(t, `table "Leases"`, `rowheader "`+first+` Revoke lease `+first+`"`)
	stays := p.stay(t, "#leases button")
	p.await(t, says("leases", grant(300))) // in the row above
	stays()
	p.await(t, `document.activeElement.ariaLabel.endsWith("`+first+`")`)
	evaluate[any](t, p, `location.hash = "overview"`)
	p.await(t, `asked.length > 1`)
	if got, want := evaluate[string](t, p, `asked.join(" ")`), `stream{"clients":true} stream{"clients":false}`; got != want {
		t.Errorf("the page asked for %s, want %s", got, want)
	}
}

// TestLockHolder: a lock names the client that holds it, also through another member. Keys are links, and leases are folded.
func TestLockHolder(t *testing.T) {
	c, n, p := startPage(t, 3)
	client, ctx := c.Client(c.Leader()), t.Context() // a follower serves the web UI
	var lease *clientv3.LeaseGrantResponse
	for i := range 12 {
		var err error
		if lease, err = client.Grant(ctx, 600-int64(i)); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := client.KeepAliveOnce(ctx, lease.ID); err != nil {
		t.Fatal(err)
	}
	lock := clientv3.OpPut(fmt.Sprintf("locks/%s/%x", hostileKey, lease.ID), "", clientv3.WithLease(lease.ID))
	for _, op := range []clientv3.Op{lock, clientv3.OpGet("locks/other/key")} {
		if _, err := client.Do(ctx, op); err != nil {
			t.Fatal(err)
		}
	}
	<-c.Client(slices.Index(c.Nodes, n)).Watch(ctx, hostileKey, clientv3.WithCreatedNotify())

	evaluate[any](t, p, `location.hash = "clients"`)
	p.await(t, says("locks", "locks/"+hostileKeyShown+"127.0.0.1:")+" && "+says("watches", hostileKeyShown))
	p.await(t, `document.querySelector("#busiest .depth-0")?.textContent === "locks/" && document.querySelectorAll("#busiest .depth-1").length === 2`)
	top(t, n, "--clients", 0, `HELD BY.*\nlocks/<img.*\\x1b\[2J +lease \w+ \(127\.0\.0\.1:\d+\)`)
	p.await(t, `document.querySelectorAll("#leases tbody tr").length === 10`)
	p.press(t, "#leases", "Show 2 more")
	p.await(t, `document.querySelectorAll("#leases tbody tr").length === 12`)
	p.staysText(t)
	evaluate[any](t, p, `document.querySelector("#leases a").click()`)
	p.await(t, displayed("key", fmt.Sprintf("attached to lease %x", lease.ID))+" && "+says("keys-path", hostileKeyShown))
	p.staysText(t)
}
