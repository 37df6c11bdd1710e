package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// useMember is a script that tries to read and to write through a member, and returns the names of the reads that succeeded. Each write puts a
// key with its own name below "written/".
const useMember = `(async (member) => {
	const post = (path, body, options) => fetch(member + path, {method: "POST", body: JSON.stringify(body), ...options});
	const text = async (response) => (await response).text();
	const socket = (path, body) => new Promise((resolve, reject) => {
		const s = new WebSocket(member.replace("http", "ws") + path);
		s.onopen = () => s.send(JSON.stringify(body));
		s.onmessage = (m) => resolve(m.data);
		s.onclose = reject;
	});
	const form = (path, body) => new Promise((resolve) => {
		const add = (parent, tag, fields) => parent.appendChild(Object.assign(document.createElement(tag), fields));
		const frame = add(document.body, "iframe", {name: "result"});
		const f = add(document.body, "form", {method: "POST", action: member + path, enctype: "text/plain", target: "result"});
		add(f, "input", {name: JSON.stringify(body).slice(0, -1) + ',"value":"YWI', value: '"}'}); // the "=" between them pads the base64
		frame.onload = resolve;
		f.submit();
	});
	const put = (name) => ({key: btoa("written/" + name)}), get = {key: btoa("secret")};
	await Promise.allSettled([
		post("/v3/kv/put", put("fetch"), {mode: "no-cors"}),
		post("/v3/kv/put", put("json"), {headers: {"Content-Type": "application/json"}}),
		socket("/v3/kv/put", put("socket")),
		form("/v3/kv/put", put("form")),
	]);
	await fetch(member + "/debug/vars", {mode: "no-cors"}).catch(() => {}); // for the cache
	const reads = {
		cache: [text(fetch(member + "/debug/vars", {cache: "force-cache"})), "cmdline"],
		fetch: [text(post("/v3/kv/range", get)), btoa("hunter2")],
		pprof: [text(fetch(member + "/debug/pprof/cmdline")), "--data-dir"],
		socket: [socket("/v3/kv/range", get), btoa("hunter2")],
		vars: [text(fetch(member + "/debug/vars")), "cmdline"],
	};
	Object.values(reads).forEach(([response]) => response.catch(() => {}));
	const succeeded = [];
	for (const [name, [response, wanted]] of Object.entries(reads)) {
		if ((await response.catch(() => "")).includes(wanted)) succeeded.push(name);
	}
	return succeeded.join(" ");
})`

// TestPagesOfOtherSites runs one script in several pages. Those that may use the member show that each of its attempts can succeed.
func TestPagesOfOtherSites(t *testing.T) {
	browser := start(t, chromedp.Flag("host-resolver-rules", "MAP *.test 127.0.0.1"), chromedp.Flag("no-proxy-server", true))
	site := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = io.WriteString(w, "<!doctype html><body>a page")
	}))
	defer site.Close()
	named := func(address, host string) string { return strings.Replace(address, "127.0.0.1", host, 1) }
	startMember := func(flags ...string) *cluster.Cluster {
		c := cluster.Start(t, cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), Flags: append(flags, "--enable-pprof")})
		_, err := c.Client(0).Put(t.Context(), "secret", "hunter2")
		testkit.Must(t, err)
		return c
	}
	plain, forApp := startMember(), startMember("--cors="+named(site.URL, "app.test"))
	member, appMember := plain.Nodes[0].ClientURL(), forApp.Nodes[0].ClientURL()
	rebound := named(member, "rebound.test")
	const allWrites = "fetch form json socket"
	for _, tc := range []struct {
		name, page, target string
		cluster            *cluster.Cluster
		reads, writes      string
	}{
		{"other site", named(site.URL, "other.test"), member, plain, "", ""},
		{"other site, by a name", named(site.URL, "other.test"), named(member, "kv.test"), plain, "", ""},
		{"other port", site.URL, member, plain, "", ""},
		{"rebound name", rebound + "/health", rebound, plain, "", ""}, // as if the name had led to another server when the page was loaded
		{"site that is not listed", named(site.URL, "other.test"), appMember, forApp, "", ""},
		{"listed site", named(site.URL, "app.test"), appMember, forApp, "fetch socket", allWrites},
		{"own page", member + "/health", member, plain, "cache fetch pprof socket vars", allWrites},
	} {
		t.Run(tc.name, func(t *testing.T) {
			p := visit(t, browser, tc.page, tc.page, views[0])
			reads, err := chromedp.Run(p.ctx, chromedp.Evaluate[string](fmt.Sprintf("%s(%s)", useMember, quoted(tc.target)), chromedp.EvalAwaitPromise))
			testkit.Must(t, err)
			var writes []string
			for name := range strings.FieldsSeq(allWrites) {
				deleted, err := tc.cluster.Client(0).Delete(t.Context(), "written/"+name)
				testkit.Must(t, err)
				writes = append(writes, slices.Repeat([]string{name}, int(deleted.Deleted))...)
			}
			if reads != tc.reads || strings.Join(writes, " ") != tc.writes {
				t.Errorf("the page read by %q and wrote by %q; want %q and %q", reads, writes, tc.reads, tc.writes)
			}
		})
	}
}
