package browser

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
	"github.com/quorumkv/quorumkv/internal/drill/admin"
	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// await waits until an expression is true in the page, which is asked whenever something changes there.
func (p *page) await(t *testing.T, condition string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(p.ctx, awaitTimeout)
	defer cancel()
	_, err := chromedp.Run(ctx, chromedp.Evaluate[bool](`new Promise((done) => {
		const look = () => { if (`+condition+`) { watcher.disconnect(); done(true); } };
		const watcher = new MutationObserver(look);
		watcher.observe(document, {subtree: true, childList: true, characterData: true, attributes: true});
		look();
	})`, chromedp.EvalAwaitPromise))
	if err != nil {
		t.Fatalf("waiting for %s: %v; the page says:\n%s", condition, err, p.text(t))
	}
}

func (p *page) text(t *testing.T) string {
	t.Helper()
	text, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](`document.body.innerText`))
	if err != nil {
		return err.Error()
	}
	return text
}

func quoted(text string) string {
	literal, err := json.Marshal(text)
	if err != nil {
		panic(err)
	}
	return string(literal)
}

func says(element, text string) string {
	return fmt.Sprintf("document.getElementById(%s).textContent.includes(%s)", quoted(element), quoted(text))
}

// seenWithin is how soon the page has to say who leads.
const seenWithin = 2 * time.Second

const drillsToken = "browser-drills"

// startPage starts members, and opens the page of one that follows, if there is one.
func startPage(t *testing.T, nodes int, flags ...string) (*cluster.Cluster, *cluster.Node, *page) {
	t.Helper()
	t.Parallel() // it mostly waits
	browser := start(t)
	c := cluster.Start(t, cluster.Config{
		Nodes: nodes, Program: cluster.QuorumKV(t), InMemory: true,
		Flags: append([]string{"--enable-drills", "--drills-token=" + drillsToken}, flags...),
	})
	n := c.Nodes[0]
	if nodes > 1 {
		n = c.Nodes[c.Followers()[0]]
	}
	p := visit(t, browser, n.ClientURL()+"/ui", n.ClientURL()+"/ui", views[0])
	p.await(t, says("headline", "The cluster is healthy"))
	return c, n, p
}

// TestMembersFail: a member is cut off, the leader is killed, then another one, and at last the member that the page is from. The page says each
// time who is gone, and who took over.
func TestMembersFail(t *testing.T) {
	c, own, p := startPage(t, 3)
	led, cut := c.Leader(), c.Followers()[1]
	killed := c.Nodes[led]
	p.await(t, says("leader", killed.Name+" has been the leader"))
	p.screenshots(t, "well")
	evaluate[any](t, p, `void import("./overview.js").then(({showPicture}) => {
		showPicture({state: "well", tasks: [], members: [], events: [], leader: {name: "new", since: 0, term: 9}});
		window.justElected = document.getElementById("leader").textContent;
	})`)
	p.await(t, `window.justElected === "new is the leader (term 9)"`)

	faults := func(rules fault.Rules) {
		t.Helper()
		if err := admin.SetFaults(t.Context(), c.Client(cut).ActiveConnection(), drillsToken, rules, time.Minute); err != nil {
			t.Fatal(err)
		}
	}
	faults(fault.Rules{Links: []fault.Link{{In: true, Out: true, Drop: 1}}})
	p.await(t, says("headline", c.Nodes[cut].Name+" is unreachable"))
	faults(fault.Rules{})
	p.await(t, says("headline", "The cluster is healthy"))
	p.await(t, says("leader", killed.Name+" has been the leader"))

	before, err := c.Status(led)
	if err != nil {
		t.Fatal(err)
	}
	killedAt := time.Now()
	killed.Kill()
	next, _ := c.LeaderAfter(before.RaftTerm)
	elected := time.Now() // how long that takes on a busy machine is not the page's business
	p.await(t, says("leader", c.Nodes[next].Name+" has been the leader")+" && "+says("headline", killed.Name+" is unreachable"))
	timelimit.Check(t, "showing the new leader", time.Since(elected), seenWithin)
	t.Logf("the page names the next leader %s after the last one was killed", time.Since(killedAt))
	p.await(t, says("events", c.Nodes[next].Name+" replaced "+killed.Name+" as the leader"))
	p.screenshots(t, "degraded")

	c.Nodes[cut].Kill()
	p.await(t, says("headline", "reaches no quorum"))
	p.screenshots(t, "no-quorum")
	c.AwaitNoLeader(slices.Index(c.Nodes, own))
	top(t, own, "--clients", 0, "Leases: unavailable", "Watches on this member: none")
	own.Kill()
	p.await(t, says("headline", own.Name+" is unreachable from this browser"))
	p.screenshots(t, "lost")
}

// openEntry opens a key or a folder whose name begins with text.
func (p *page) openEntry(t *testing.T, text string) {
	t.Helper()
	find := `[...document.querySelectorAll("#keys-list .row")].find((row) => row.textContent.startsWith(` + quoted(text) + `))`
	p.await(t, find)
	evaluate[any](t, p, find+`.click()`)
}

// TestWhatClientsStoreIsText: nothing that a client chooses is more than text in the page, and of a long folder only what can be seen is there.
func TestWhatClientsStoreIsText(t *testing.T) {
	c, n, p := startPage(t, 1)
	client := c.Client()
	put := func(key, value string) clientv3.Op { return clientv3.OpPut(key, value) }
	const markup, terminal = `<img src=x onerror="document.title='taken'">`, "\x1b]0;taken\x07\x1b[31mred"
	const many = 100_000
	for i := 0; i < many; i += 100 {
		var ops []clientv3.Op
		for j := range 100 {
			ops = append(ops, put(fmt.Sprintf("many/%06d", i+j), "v"))
		}
		if _, err := client.Txn(t.Context()).Then(ops...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := client.Txn(t.Context()).Then(put(markup, markup), put(terminal, terminal), put("a/b", `{"size":1}`)).Commit(); err != nil {
		t.Fatal(err)
	}
	if _, err := client.Put(t.Context(), "a/b", `{"size":2}`); err != nil {
		t.Fatal(err)
	}
	evaluate[any](t, p, `location.hash = "keys"`)
	for _, shown := range []string{markup, `\x1b]0;taken\x07\x1b[31mred`} {
		p.openEntry(t, shown)
		p.await(t, says("key", shown))
	}
	if evaluate[bool](t, p, `document.title.includes("taken") || document.querySelector("main img") !== null`) {
		t.Error("a key became a part of the page")
	}
	p.openEntry(t, "a/")
	p.openEntry(t, "b")
	p.await(t, says("key", `"size": 2`))
	evaluate[any](t, p, `document.querySelector(".history details").open = true`)
	p.await(t, `document.querySelector("#key del")?.textContent.includes('"size": 1')`)

	p.press(t, "#keys-path", "All keys")
	p.find(t, "99998", "Search") // takes several requests, and the first ones find nothing
	p.await(t, listed("many/099998")+" && "+says("keys-note", "1 key found."))
	p.press(t, "#keys-path", "All keys")
	p.openEntry(t, "many/")
	p.openEntry(t, "000000")
	// The list goes on as somebody scrolls.
	p.await(t, fmt.Sprintf(`(() => {
		const list = document.getElementById("keys-list");
		list.scrollTop = list.scrollHeight;
		return [...list.querySelectorAll(".row")].some((row) => row.firstChild.textContent === "%06d");
	})()`, many-1))
	if rows := evaluate[int](t, p, `document.querySelectorAll("#keys-list .row").length`); rows > 100 {
		t.Errorf("%d rows are in the page", rows)
	}
	for _, trouble := range p.troubles {
		t.Error(trouble)
	}
	otherPage(t, p, n)
}

// otherPage has a page from elsewhere try to use this one.
func otherPage(t *testing.T, p *page, n *cluster.Node) {
	t.Helper()
	elsewhere := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/html")
	}))
	t.Cleanup(elsewhere.Close)
	if err := chromedp.Do(p.ctx, chromedp.Navigate(elsewhere.URL)); err != nil {
		t.Fatal(err)
	}
	got, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](`(async () => {
		const attempts = [
			() => fetch(`+quoted(n.ClientURL()+"/ui/keys")+`, {method: "POST", body: "{}"}),
			() => fetch(`+quoted(n.ClientURL()+"/ui/keys")+`, {method: "POST", body: "{}", headers: {"Content-Type": "application/json"}}),
			() => fetch(`+quoted(n.ClientURL()+"/ui/")+`),
		];
		const read = [];
		for (const attempt of attempts) {
			await attempt().then(async (r) => read.push(r.status + await r.text()), () => {});
		}
		return read.join();
	})()`, chromedp.EvalAwaitPromise))
	if err != nil || got != "" {
		t.Errorf("a page from elsewhere reads %q, %v", got, err)
	}
}

// TestUserSeesHisPrefix: the page asks for a user, and shows only what that one may read.
func TestUserSeesHisPrefix(t *testing.T) {
	c, n, p := startPage(t, 1)
	p.listen(t)
	client, ctx := c.Client(), t.Context()
	for _, do := range []func() error{
		func() error { _, err := client.Put(ctx, "shop/price", "7"); return err },
		func() error { _, err := client.Put(ctx, "billing/secret", "hidden"); return err },
		func() error { _, err := client.UserAdd(ctx, "root", "root"); return err },
		func() error { _, err := client.UserGrantRole(ctx, "root", "root"); return err },
		func() error { _, err := client.RoleAdd(ctx, "shop"); return err },
		func() error {
			_, err := client.RoleGrantPermission(ctx, "shop", "shop/", "shop0", clientv3.PermissionType(clientv3.PermRead))
			return err
		},
		func() error { _, err := client.UserAdd(ctx, "ann", "secret"); return err },
		func() error { _, err := client.UserGrantRole(ctx, "ann", "shop"); return err },
		func() error { _, err := client.AuthEnable(ctx); return err },
	} {
		if err := do(); err != nil {
			t.Fatal(err)
		}
	}
	p.await(t, `!document.getElementById("login").hidden`)
	p.told(t, "Log in to continue.")
	p.hears(t, `form "Log in"`, `textbox "Name" "Authentication is enabled on this cluster. Enter your user name and password."`)
	login := func(password string) {
		evaluate[any](t, p, `(() => {
			const form = document.getElementById("login");
			form.elements.name.value = "ann";
			form.elements.password.value = `+quoted(password)+`;
			form.requestSubmit();
		})()`)
	}
	login("wrong")
	p.await(t, says("login-error", "authentication failed"))
	p.screenshots(t, "login")
	login("secret")
	p.await(t, `document.getElementById("login").hidden && `+says("headline", "The cluster is healthy"))
	p.told(t, "You are logged in.")
	p.await(t, focused("h1", "The cluster is healthy"))
	evaluate[any](t, p, `location.hash = "keys"`)
	p.openEntry(t, "shop/")
	p.openEntry(t, "price")
	p.await(t, says("key", "7"))
	evaluate[any](t, p, `document.querySelector("#keys-path button").click()`)
	p.await(t, `document.querySelectorAll("#keys-list .row").length === 1`)
	p.find(t, "secret", "Search")
	p.await(t, says("keys-note", "may not read all keys"))
	evaluate[any](t, p, `location.hash = "keys?prefix=billing/&search=s"`)
	p.await(t, says("keys-note", "permission denied")+" && "+listed(""))
	p.press(t, "#keys-path", "All keys")
	p.await(t, listed("shop/"))
	if text := p.text(t); strings.Contains(text, "billing") {
		t.Errorf("the page shows keys of others:\n%s", text)
	}
	evaluate[any](t, p, `location.hash = "clients"`)
	p.await(t, says("watches", "permission denied")+" && "+says("slow-requests", "permission denied"))
	top(t, n, "", 1, "--user")
	top(t, n, "--clients", 1, "--user")
	top(t, n, "--clients --user=ann:secret", 0, "second: permission denied", "member: permission denied")
	top(t, n, "--clients --user=root:root", 0, "billing/", "member: none")

	// Keys of a range need not begin with its first one, and a shorter range does not hide a longer one.
	root, err := clientv3.New(clientv3.Config{Endpoints: c.Endpoints(), Username: "root", Password: "root"})
	if err != nil {
		t.Fatal(err)
	}
	defer root.Close()
	for _, end := range []string{"ab", "c"} {
		if _, err := root.RoleGrantPermission(ctx, "shop", "a", end, clientv3.PermissionType(clientv3.PermRead)); err != nil {
			t.Fatal(err)
		}
	}
	evaluate[any](t, p, `location.hash = "keys"`)
	p.openEntry(t, "a up to c")
	p.openEntry(t, "billing/")
	p.openEntry(t, "secret")
	p.await(t, says("key", "hidden")+" && "+says("keys-path", "a up to c"))
	p.reload(t)
	p.await(t, says("key", "hidden")+" && "+says("keys-path", "a up to c")+" && "+listed("secret"))
	top(t, n, "--keys --user=ann:secret", 0, "a up to c")

	// Only root learns who holds a lock.
	lease, err := root.Grant(ctx, 600)
	if err == nil {
		_, err = root.KeepAliveOnce(ctx, lease.ID)
	}
	if err == nil {
		_, err = root.Put(ctx, fmt.Sprintf("shop/lock/%x", lease.ID), "", clientv3.WithLease(lease.ID))
	}
	if err != nil {
		t.Fatal(err)
	}
	top(t, n, "--clients --user=ann:secret", 0, `shop/lock +lease \w+ +-`)
	top(t, n, "--clients --user=root:root", 0, `shop/lock +lease \w+ \(root at 127\.0\.0\.1:`)
}

// screenshots are of one page in all views, if somebody wants to see them.
func (p *page) screenshots(t *testing.T, name string) {
	t.Helper()
	if *screenshotDir == "" {
		return
	}
	for _, v := range views {
		if err := p.look(v); err != nil {
			t.Fatal(err)
		}
		p.screenshot(t, strings.Join([]string{"cluster", name, v.name}, "-"))
	}
}
