package browser

import (
	"fmt"
	"strings"
	"testing"
)

// TestOverviewFigures: the web UI and top show the quota, the keys, the revision and where each member is.
func TestOverviewFigures(t *testing.T) {
	c, n, p := startPage(t, 1, "--quota-backend-bytes=1000000")
	for i := range 5 {
		if _, err := c.Client().Put(t.Context(), fmt.Sprint(i%2), strings.Repeat("v", 50_000)); err != nil {
			t.Fatal(err)
		}
	}
	status, err := c.Status(0)
	if err != nil {
		t.Fatal(err)
	}
	id, address := fmt.Sprintf("%x", status.Header.MemberId), strings.TrimPrefix(n.ClientURL(), "http://")
	p.await(t, says("quota", "25% 250 kB of 1 MB")+" && "+says("key-count", "Keys2")+" && "+says("revision", "Revision6"))
	p.await(t, `Math.floor(100 * document.querySelector("#quota progress").position) === 25`)
	p.await(t, displayed("members", address+id)+` && document.querySelector("#members .leader")`)
	top(t, n, "", 0, `Quota used: 25% \(250 kB of 1 MB\), 2 keys, revision 6\.`, address+" +"+id)

	// A chart has a time axis and a scale, and marks elections.
	p.await(t, `document.querySelector("#writes .tick") && document.querySelector("#writes .level") && document.querySelector("#writes .election")`)
	evaluate[any](t, p, `void import("./chart.js").then(({draw}) => {
		const start = new Date(2030, 0, 1, 12, 0).getTime(), end = start + 600000;
		const figure = document.body.appendChild(document.createElement("figure"));
		draw(figure, "", "", {start, end, points: [{time: end, value: 14.7}], elections: [{time: start + 150000, text: ""}]}, String);
		document.body.dataset.chart = [...figure.querySelectorAll("text")].map((e) => e.textContent) + " " + figure.querySelector(".election").getAttribute("x1");
	})`)
	p.await(t, `document.body.dataset.chart`)
	if got, want := evaluate[string](t, p, `document.body.dataset.chart`), "0,10,20,12:00,12:05,12:10 25.00%"; got != want {
		t.Errorf("the labels and the election of a chart: %s, want %s", got, want)
	}

	if err := p.look(views[2]); err != nil {
		t.Fatal(err)
	}
	if height := evaluate[float64](t, p, `document.querySelector("#members tbody tr").offsetHeight`); height > 45 {
		t.Errorf("on a phone a member is %v pixels high, which is more than one line", height)
	}
	if width := evaluate[int](t, p, `document.documentElement.scrollWidth`); width > 390 {
		t.Errorf("the web UI is %d pixels wide on a screen of 390 pixels", width)
	}
	p.staysText(t)
}

// The first status that the web UI receives may have no rates yet.
func TestChartsDoNotDrawUnknownRatesAsZero(t *testing.T) {
	_, _, p := startPage(t, 1)
	p.await(t, `document.querySelector("#writes .curve")`)
	evaluate[any](t, p, `void import("./overview.js").then(({showHour, showPicture}) => {
		const lastHeights = (rate) => {
			showPicture({state: "healthy", headline: "", meaning: "", tasks: [], members: [], reads: rate, writes: rate});
			return ["writes", "reads", "slow"].map((id) => 80 - document.querySelector("#" + id + " .curve").getAttribute("d").split(",").at(-1));
		};
		showHour({start: Date.now() - 20000, step: 10000, writes: [10, 5], reads: [10, 5], slow: [10, 5]});
		document.body.dataset.heights = lastHeights(null) + " " + lastHeights({perSecond: 0, slow: 0});
	})`)
	p.await(t, `document.body.dataset.heights`)
	if got, want := evaluate[string](t, p, `document.body.dataset.heights`), "40,40,40 0,0,0"; got != want {
		t.Errorf("the heights of the last points, with unknown rates and with rates of zero: %s, want %s", got, want)
	}
}
