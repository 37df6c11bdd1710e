package browser

import (
	"crypto/sha256"
	"encoding/base64"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestMemberOverTLS opens a member as a page, from which a script puts and gets a key. A member that asks for certificates does not let a
// browser in that has none.
func TestMemberOverTLS(t *testing.T) {
	f := issue.Folder{Dir: filepath.Join(t.TempDir(), "tls")}
	if _, err := f.Init(); err != nil {
		t.Fatal(err)
	}
	made, err := f.Member("n1", []string{"127.0.0.1"})
	if err != nil {
		t.Fatal(err)
	}
	// The browser trusts this key as if a person had imported the authority.
	print := sha256.Sum256(made.Cert.RawSubjectPublicKeyInfo)
	browser := start(t, chromedp.Flag("ignore-certificate-errors-spki-list", base64.StdEncoding.EncodeToString(print[:])),
		chromedp.UserDataDir(t.TempDir()))
	member := func(flags ...string) string {
		n := cluster.New(t, cluster.Config{
			Nodes: 1, Program: cluster.QuorumKV(t), Flags: append(flags, "--cert-file="+made.CertFile, "--key-file="+made.KeyFile),
		}).Nodes[0]
		n.Set("--listen-client-urls=https://"+n.ClientAddr, "--advertise-client-urls=https://"+n.ClientAddr)
		n.Start()
		n.AwaitReady()
		return n.ClientURL()
	}
	const greet = `(async () => {
		const call = async (method, request) => (await fetch("/v3/kv/" + method, {method: "POST", body: JSON.stringify(request)})).json();
		await call("put", {key: btoa("greeting"), value: btoa("from a page")});
		return atob((await call("range", {key: btoa("greeting")})).kvs[0].value);
	})()`
	if err := chromedp.Do(browser, chromedp.Navigate(member()+"/health")); err != nil {
		t.Fatal(err)
	}
	if got, err := chromedp.Run(browser, chromedp.Evaluate[string](greet, chromedp.EvalAwaitPromise)); err != nil || got != "from a page" {
		t.Errorf("a page puts and gets %q, %v", got, err)
	}
	// Now and then the browser only sees that the connection ended, and not the reason that came before.
	closed, refused := member("--trusted-ca-file="+f.CAFile()), false
	for attempt := 0; attempt < 10 && !refused; attempt++ {
		err := chromedp.Do(browser, chromedp.Navigate(closed+"/health"))
		if err == nil {
			t.Fatal("a browser without a certificate is served")
		}
		refused = strings.Contains(err.Error(), "ERR_BAD_SSL_CLIENT_AUTH_CERT")
	}
	if !refused {
		t.Error("a browser without a certificate never hears why it is refused")
	}
}
