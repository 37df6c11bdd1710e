package browser

import (
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

func TestLongMemberNameLeavesTheTabsIntact(t *testing.T) {
	const name = "ip-10-120-34-56.eu-west-1.compute.internal.quorumkv-production"
	_, _, p := startPage(t, 1)
	// The copy of the header gets no updates.
	evaluate[any](t, p, `{
		const header = document.querySelector(".top"), copy = header.cloneNode(true);
		copy.querySelector("#where").textContent += `+quoted(name)+`;
		copy.querySelector("#logout").hidden = false;
		copy.id = "long";
		header.hidden = true;
		header.after(copy);
	}`)
	for _, v := range views {
		testkit.Must(t, p.look(v))
		p.screenshot(t, "long-name-"+v.name)
		broken := evaluate[[]string](t, p, `[...document.querySelectorAll("#long :is(strong, nav a, button)")].filter((e) => {
			const text = document.createRange();
			text.selectNodeContents(e);
			return text.getClientRects().length !== 1 || e.getBoundingClientRect().right > document.documentElement.clientWidth;
		}).map((e) => e.textContent)`)
		if len(broken) > 0 {
			t.Errorf("%s: %q do not fit on one line", v.name, broken)
		}
	}
}
