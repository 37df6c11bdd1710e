package browser

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	clientv3 "go.etcd.io/etcd/client/v3"
)

// listed is true if the key list has exactly these names, separated by spaces.
func listed(names string) string {
	return `[...document.querySelectorAll("#keys-list .row > :first-child")].map((e) => e.textContent).join(" ") === ` + quoted(names)
}

func at(hash string) string { return `location.hash === ` + quoted(hash) }

// find types into the box of the Keys view and presses one of its buttons.
func (p *page) find(t *testing.T, text, button string) {
	t.Helper()
	p.enter(t, "#find input", text)
	p.press(t, "#find", button)
}

func (p *page) reload(t *testing.T) {
	t.Helper()
	if err := chromedp.Do(p.ctx, chromedp.Reload()); err != nil {
		t.Fatal(err)
	}
}

// staysText fails if a client's text has become an element or has run, or if the browser has reported an error.
func (p *page) staysText(t *testing.T) {
	t.Helper()
	if evaluate[bool](t, p, `document.title.includes("taken") || document.querySelector("body img") !== null || /[\x1b\x07]/.test(document.body.textContent)`) {
		t.Errorf("the web UI interpreted a client's text as markup, or left a terminal escape in it:\n%s", p.text(t))
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, trouble := range p.troubles {
		t.Error(trouble)
	}
}

const (
	hostileKey      = "<img src=x onerror=\"document.title='taken'\">\x1b[2J"
	hostileKeyShown = `<img src=x onerror="document.title='taken'">\x1b[2J`
)

// TestKeysInAddressBar: every folder, key and search has an address that survives a reload, and Back returns to the previous one.
func TestKeysInAddressBar(t *testing.T) {
	c, _, p := startPage(t, 1)
	const binary = "odd/a&key=b #%41+\xff\x00"
	var puts []clientv3.Op
	for _, key := range []string{"shop/fruit/apple", "shop/fruit/pear", "shop/pearls", "shovel", "spear", binary, "odd/" + hostileKey} {
		puts = append(puts, clientv3.OpPut(key, "value of "+key))
	}
	puts = append(puts, clientv3.OpPut("wide", "a:\n  b: "+strings.Repeat("long ", 100)))
	if _, err := c.Client().Txn(t.Context()).Then(puts...).Commit(); err != nil {
		t.Fatal(err)
	}
	evaluate[any](t, p, `location.hash = "keys"`)
	p.openEntry(t, "shop/")
	p.openEntry(t, "fruit/")
	p.openEntry(t, "pear")
	p.await(t, at("#keys?key=shop/fruit/pear"))
	p.reload(t)
	p.await(t, displayed("key", "value of shop/fruit/pear")+" && "+listed("apple pear")+" && "+says("keys-path", "All keysshop/fruit/"))
	evaluate[any](t, p, `history.back()`)
	p.await(t, at("#keys?prefix=shop/fruit/")+" && !"+displayed("key", ""))
	evaluate[any](t, p, `history.back()`)
	p.await(t, listed("fruit/ pearls"))

	p.find(t, "pear", "Search")
	p.await(t, at("#keys?prefix=shop/&search=pear")+" && "+listed("fruit/pear pearls")+" && "+says("keys-note", "2 keys found."))
	p.find(t, "sho", "Go to")
	p.await(t, listed("shop/ shovel"))
	p.find(t, "shovel", "Go to")
	p.await(t, displayed("key", "value of shovel"))
	p.find(t, "nothing", "Go to")
	p.await(t, says("keys-note", "There are no keys here."))

	for _, shown := range []string{`a&key=b #%41+\xff\x00`, hostileKeyShown} {
		p.find(t, "odd/", "Go to")
		p.openEntry(t, shown)
		p.reload(t)
		p.await(t, displayed("key", "odd/"+shown)+" && "+says("key", "version 1")+" && "+says("keys-list", shown))
		p.staysText(t)
	}
	for _, parameter := range []string{"prefix", "key", "search", "first"} { // in a link that somebody else has made
		evaluate[any](t, p, `location.hash = "keys?`+parameter+`=" + encodeURIComponent(`+quoted(hostileKey+parameter)+`) + "%zz%"`)
		p.await(t, `document.getElementById("view-keys").innerText.includes(`+quoted(hostileKeyShown+parameter+"%zz%")+`)`)
		p.staysText(t)
	}
	evaluate[any](t, p, `location.hash = "constructor"`)
	p.await(t, displayed("view-overview", ""))

	// On a phone a long line scrolls inside the value, and keeps its indentation.
	if err := p.look(views[2]); err != nil {
		t.Fatal(err)
	}
	evaluate[any](t, p, `location.hash = "keys?key=wide"`)
	p.await(t, displayed("key", "long long"))
	if !evaluate[bool](t, p, `document.querySelector("#key pre").scrollWidth > 1000 && document.documentElement.scrollWidth <= 390`) {
		t.Error("the long value must scroll in its own box, without wrapping or widening the web UI")
	}
}

// TestSizesInKeyTree: folders and keys have their size with history, on every page of a long folder.
func TestSizesInKeyTree(t *testing.T) {
	c, _, p := startPage(t, 1)
	client, value := c.Client(), strings.Repeat("v", 100_000)
	for _, key := range []string{"/big/a/b", "/big/key", "/big/key"} {
		if _, err := client.Put(t.Context(), key, value); err != nil {
			t.Fatal(err)
		}
	}
	for i := 0; i < 300; i += 100 { // a page has 200 folders
		var puts []clientv3.Op
		for j := range 100 {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("many/%03d/key", i+j), value[:10_000]))
		}
		if _, err := client.Txn(t.Context()).Then(puts...).Commit(); err != nil {
			t.Fatal(err)
		}
	}
	evaluate[any](t, p, `location.hash = "keys"`)
	p.await(t, says("keys-list", "/big/folder with 2 keys300 kB"))
	p.openEntry(t, "/big/")
	p.await(t, says("keys-list", "a/folder with 1 key100 kB"+"key200 kB")+` && document.querySelector(".size[title$='history: 100 kB']")`)
	p.find(t, "many/", "Go to")
	for _, row := range []string{"199/", "200/"} {
		p.await(t, `(document.getElementById("keys-list").scrollTop = 195 * 32) && `+says("keys-list", row+"folder with 1 key10"))
	}
}
