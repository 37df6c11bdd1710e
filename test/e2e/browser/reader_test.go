package browser

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/accessibility"
	"github.com/chromedp/chromedp"
)

// What a screen reader gets from the page. The tests of each view use this on their way.

// hears checks that the accessibility tree has these nodes. Each is written as: role "name", then "description" and selected, if it has them.
func (p *page) hears(t *testing.T, nodes ...string) {
	t.Helper()
	tree, err := chromedp.Call(p.ctx, accessibility.GetFullAXTree, accessibility.GetFullAXTreeParams{})
	if err != nil {
		t.Fatal(err)
	}
	var all []string
	for _, n := range tree.Nodes {
		if n.Ignored || n.Role == nil || n.Name == nil {
			continue
		}
		line := strings.Trim(string(n.Role.Value), `"`) + " " + string(n.Name.Value)
		if n.Description != nil {
			line += " " + string(n.Description.Value)
		}
		for _, property := range n.Properties {
			if property.Name == accessibility.PropertyNameSelected && string(property.Value.Value) == "true" {
				line += " selected"
			}
		}
		all = append(all, line)
	}
	for _, node := range nodes {
		if !slices.Contains(all, node) {
			t.Errorf("a screen reader finds no %s in\n%s", node, strings.Join(all, "\n"))
		}
	}
}

// listen notes from now on what a screen reader says unasked: each change in a live region that is shown.
func (p *page) listen(t *testing.T) {
	t.Helper()
	evaluate[any](t, p, `window.told = [];
		new MutationObserver((changes) => {
			for (const {target, type, addedNodes} of changes) {
				const live = (target instanceof Element ? target : target.parentElement)?.closest("[aria-live], [role=status], [role=alert]");
				if (live?.checkVisibility()) {
					told.push(...(type === "characterData" ? [target] : [...addedNodes]).map((node) => node.textContent));
					document.body.dataset.told = told.length;
				}
			}
		}).observe(document, {subtree: true, childList: true, characterData: true})`)
}

// told waits until a screen reader has said text, and returns all that it has said since the last call.
func (p *page) told(t *testing.T, text string) []string {
	t.Helper()
	p.await(t, `told.some((line) => line.includes(`+quoted(text)+`))`)
	return evaluate[[]string](t, p, `told.splice(0)`)
}

// focused is the condition that the focus is on what a selector finds, with that text in it.
func focused(selector, text string) string {
	return fmt.Sprintf(`document.activeElement.matches(%s) && document.activeElement.textContent.includes(%s)`, quoted(selector), quoted(text))
}

// stay puts the focus on an element, and a reader at each text in its row. The result checks that they are still there.
func (p *page) stay(t *testing.T, selector string) (check func()) {
	t.Helper()
	evaluate[any](t, p, `(() => {
		const control = document.querySelector(`+quoted(selector)+`);
		control.focus();
		const texts = document.createTreeWalker(control.closest("tr") ?? control, NodeFilter.SHOW_TEXT);
		window.places = [control];
		while (texts.nextNode()) {
			places.push(texts.currentNode);
		}
	})()`)
	return func() {
		t.Helper()
		if !evaluate[bool](t, p, `document.activeElement === places[0] && places.every((node) => node.isConnected)`) {
			t.Errorf("an update has taken away the focus or the reader's place at %s", selector)
		}
	}
}

// TestReaderHearsOfAnElection: also in another view than the overview, once, and with who took over.
func TestReaderHearsOfAnElection(t *testing.T) {
	c, _, p := startPage(t, 3)
	killed := c.Nodes[c.Leader()]
	p.await(t, says("leader", killed.Name+" has been the leader"))
	p.hears(t, `cell "no TLS"`, `StaticText "up to date"`)
	if evaluate[bool](t, p, `document.querySelector("td span.small") !== null`) {
		t.Error("a remark in a cell is a span, which is spoken as one word with the text before it")
	}
	row := evaluate[string](t, p, `document.querySelector("#members tbody").textContent`)
	stays := p.stay(t, "#members a")
	p.await(t, `document.querySelector("#members tbody").textContent !== `+quoted(row))
	stays()

	evaluate[any](t, p, `location.hash = "keys"`)
	p.await(t, focused("h1", "Keys")+" && "+says("keys-note", "no keys"))
	p.listen(t)
	killed.Kill()
	told := p.told(t, " is the new leader.")
	// On a busy machine an election may last so long that it is told too.
	if last := told[len(told)-1]; len(told) > 2 || !strings.Contains(last, killed.Name+" is unreachable") || !strings.HasSuffix(last,
		" is the new leader.") {
		t.Errorf("a screen reader says %q", told)
	}
	row = evaluate[string](t, p, `document.querySelector("#members tbody").textContent`)
	p.await(t, `document.querySelector("#members tbody").textContent !== `+quoted(row))
	if more := evaluate[[]string](t, p, `told`); len(more) > 0 {
		t.Errorf("a screen reader goes on with %q", more)
	}
}

// TestReaderChangesKeys: folders are told from keys, a dialog says what is at stake, and the focus is never left nowhere.
func TestReaderChangesKeys(t *testing.T) {
	c, n, p := startPage(t, 1, "--ui-writes")
	for i := range 22 { // more versions than are shown at first
		if _, err := c.Client().Put(t.Context(), "shop/price", fmt.Sprint(i)); err != nil {
			t.Fatal(err)
		}
	}
	press := func(in, text string) {
		t.Helper()
		evaluate[any](t, p, `[...document.querySelectorAll(`+quoted(in+" button")+`)].find((b) => b.textContent === `+quoted(text)+`).focus()`)
		p.press(t, in, text)
	}
	p.listen(t)
	evaluate[any](t, p, `location.hash = "keys"`)
	p.await(t, says("keys-list", "shop/"))
	p.hears(t, `option "shop/ folder with 1 key `+evaluate[string](t, p, `document.querySelector("#keys-list .size").textContent`)+`" selected`)
	evaluate[any](t, p, `window.row = document.querySelector("#keys-list .row"); document.getElementById("keys-list").focus()`)
	if !evaluate[bool](t, p, `document.getElementById("keys-list").dispatchEvent(new Event("scroll")) && row.isConnected`) {
		t.Error("the list makes its rows anew, and a screen reader tells them again")
	}
	p.openEntry(t, "shop/")
	p.openEntry(t, "price")
	if told := p.told(t, "shop/price is shown"); len(told) != 1 {
		t.Errorf("when a key is opened, a screen reader says %q", told)
	}
	p.hears(t, `listbox "Keys and folders in shop/"`)
	press("#key", "Show older versions")
	p.await(t, focused("summary", "version 2"))

	press("#key", "Change")
	press("#key", "Cancel")
	p.await(t, focused("h2", "shop/price"))
	press("#key", "Change")
	press("#key", "Save")
	press("dialog", "Change key")
	p.told(t, "The key is changed.")
	p.await(t, focused("h2", "shop/price"))
	press("#keys-path", "All keys")
	p.await(t, focused("#keys-list", "shop/"))

	press("#key", "Delete")
	p.hears(t, `alertdialog "Delete shop/price?" "The key will be deleted for all clients."`)
	n.Kill()
	press("dialog", "Delete key")
	p.await(t, `document.querySelector("dialog .error").textContent && `+focused("button", "Delete key"))
	p.await(t, `document.querySelector("dialog [aria-live]").textContent.includes("is unreachable from this browser")`)
}
