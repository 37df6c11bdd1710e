package browser

import (
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// TestKeyboard: Tab, the arrows and Enter lead from the overview to a value.
func TestKeyboard(t *testing.T) {
	c, _, p := startPage(t, 1)
	for _, key := range []string{"a", "b"} {
		if _, err := c.Client().Put(t.Context(), key, "value of "+key); err != nil {
			t.Fatal(err)
		}
	}
	press := func(keys string) {
		if err := chromedp.Do(p.ctx, chromedp.KeyEvent(keys)); err != nil {
			t.Fatal(err)
		}
	}
	tabTo := func(selector string) {
		for range 10 {
			press(kb.Tab)
			if evaluate[bool](t, p, `document.activeElement.matches(`+quoted(selector)+`)`) {
				return
			}
		}
		t.Fatalf("Tab does not lead to %s", selector)
	}
	tabTo(`[href="#keys"]`)
	press(kb.Enter)
	p.await(t, `document.querySelectorAll("#keys-list [role=option]").length === 2`)
	tabTo("#keys-list")
	press(kb.ArrowDown + kb.Enter)
	p.await(t, says("key", "value of b"))
}
