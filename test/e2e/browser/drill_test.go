package browser

import (
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
)

// startDrill fills in the dialog of a drill.
func (p *page) startDrill(t *testing.T, title, rounds, token string) {
	t.Helper()
	button := `document.querySelector(` + quoted(`#scenarios button[aria-label="Start `+title+`"]`) + `)`
	p.await(t, button)
	evaluate[any](t, p, button+`.click()`)
	p.enter(t, "dialog input[name=rounds]", rounds)
	p.enter(t, "dialog input[name=token]", token)
	p.press(t, "dialog", "Start the drill")
}

// TestDrillFromThePage: somebody with the token rehearses a failure and sees the verdict. Another drill is ended, and every member is well again. At
// last the member that runs a drill is stopped, and leaves the others without faults.
func TestDrillFromThePage(t *testing.T) {
	c, own, p := startPage(t, 3)
	evaluate[any](t, p, `location.hash = "drills"`)
	p.startDrill(t, "Failover", "1", "a wrong token")
	p.await(t, `document.querySelector("dialog .error")?.textContent.includes("token is not valid")`)
	p.press(t, "dialog", "Cancel")
	if evaluate[bool](t, p, `!document.getElementById("drill").hidden`) {
		t.Error("there is a drill without its token")
	}
	p.listen(t)
	p.startDrill(t, "Failover", "1", drillsToken)
	p.await(t, focused("h1", "Drills"))
	p.await(t, says("drill", "cut off from all other members"))
	p.screenshots(t, "drill")
	// On a busy machine the cluster may take longer than the marks allow.
	p.await(t, says("drill", "Failover passed")+" || "+says("drill", "Failover did not pass"))
	p.await(t, `[...document.querySelectorAll("#drill dl > div")].some((e) => e.textContent === "Writes lost0")`)
	p.screenshots(t, "verdict")
	result := evaluate[string](t, p, `document.querySelector("#drill h1").textContent`)
	if told := p.told(t, result); len(told) < 3 || !strings.HasPrefix(told[0], "Failover is running") || !strings.Contains(told[1],
		"cut off") ||
		!strings.HasPrefix(told[2], result) {
		t.Errorf("a screen reader should say the start, the fault and the result, and says %q", told)
	}
	p.hears(t, map[string]string{"Failover passed": `StaticText "met:"`, "Failover did not pass": `StaticText "missed:"`}[result])

	p.startDrill(t, "Majority down", "1", drillsToken)
	p.await(t, says("drill", "cut off from all other members")+" && "+says("headline", "reaches no quorum"))
	p.press(t, "#drill", "Stop the drill")
	p.await(t, says("drill", "Majority down ended early")+" && "+says("headline", "The cluster is healthy"))

	p.startDrill(t, "Majority down", "1", drillsToken)
	p.await(t, says("drill", "cut off from all other members")+" && "+says("headline", "reaches no quorum"))
	own.Stop()
	stopped := time.Now()
	for _, n := range c.Nodes {
		if n != own {
			n.AwaitMetric("quorumkv_drill_faults_active", func(sum float64) bool { return sum == 0 })
		}
	}
	// The faults would expire by themselves after twice as long.
	timelimit.Check(t, "ending the faults after the member that ran the drill was stopped", time.Since(stopped), 5*time.Second)
}

// TestNoDrills: a member that allows none says so, and with which flag it would.
func TestNoDrills(t *testing.T) {
	_, _, p := startPage(t, 1, "--enable-drills=false", "--drills-token=")
	evaluate[any](t, p, `location.hash = "drills"`)
	p.await(t, says("scenarios", "--enable-drills"))
}
