package browser

import "testing"

// TestSlowRequests: the web UI and top list slow requests with their client and key, and never with the value.
func TestSlowRequests(t *testing.T) {
	c, n, p := startPage(t, 1, "--warning-unary-request-duration=1ns")
	if _, err := c.Client().Put(t.Context(), hostileKey, "swordfish"); err != nil {
		t.Fatal(err)
	}
	evaluate[any](t, p, `location.hash = "clients"`)
	p.await(t, says("slow-requests", "Put "+hostileKeyShown)+" && "+says("slow-requests", "127.0.0.1:")+` && document.querySelector("#slow-requests strong")`)
	if evaluate[bool](t, p, says("view-clients", "swordfish")) {
		t.Errorf("a value is shown:\n%s", p.text(t))
	}
	top(t, n, "--clients", 0, `127\.0\.0\.1:\d+ +- +Put <img.*\\x1b\[2J`)
	evaluate[any](t, p, `[...document.querySelectorAll("#slow-requests a")].find((a) => a.textContent.startsWith("<img")).click()`)
	p.await(t, displayed("key", "swordfish"))
	p.staysText(t)
}
