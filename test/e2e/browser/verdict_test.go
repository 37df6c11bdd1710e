package browser

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// displayed is true in the web UI if an element with this text is visible.
func displayed(element, text string) string {
	return fmt.Sprintf("(document.getElementById(%s)?.checkVisibility() && %s)", quoted(element), says(element, text))
}

// TestLostQuorumInEveryView: no view looks as usual while the cluster has no quorum.
func TestLostQuorumInEveryView(t *testing.T) {
	c, own, p := startPage(t, 3)
	open := func(view string) {
		t.Helper()
		evaluate[any](t, p, `location.hash = `+quoted(view))
		p.await(t, displayed("view-"+view, ""))
	}
	open("keys")
	p.await(t, "!"+displayed("banner", "")+" && !"+displayed("keys-stale", "")+" && "+displayed("health", "Healthy"))

	for _, n := range c.Nodes {
		if n != own {
			n.Kill()
		}
	}
	for _, view := range []string{"clients", "drills", "keys"} {
		open(view)
		p.await(t, displayed("banner", "reaches no quorum")+" && "+displayed("health", "reaches no quorum"))
	}
	p.await(t, displayed("keys-stale", "may be stale"))
	p.screenshots(t, "keys-no-quorum")
	c.AwaitNoLeader(slices.Index(c.Nodes, own))
	top(t, own, "", 0, own.Name+` +- +waiting for a leader`)

	for _, n := range c.Nodes {
		if n != own {
			p.await(t, `/`+n.Name+`( and n.)? became unreachable from /.test(document.getElementById("events").textContent)`)
		}
	}
	p.await(t, `!document.querySelector("#members a")`) // the web UI of an unreachable member is no link

	c.StartAll()
	p.await(t, says("events", " reachable again from "+own.Name))
	p.await(t, says("headline", "The cluster is healthy")+" && !"+displayed("banner", ""))
	p.await(t, displayed("keys-stale", "")) // the list is still the old one
	open("overview")
	open("keys")
	p.await(t, "!"+displayed("keys-stale", ""))
}

func TestQuotaReached(t *testing.T) {
	c, n, p := startPage(t, 1, "--quota-backend-bytes=1000000")
	client := c.Client()
	var err error
	for i := 0; i < 100 && err == nil; i++ {
		_, err = client.Put(t.Context(), fmt.Sprint(i), strings.Repeat("v", 50_000))
	}
	if !errors.Is(err, rpctypes.ErrNoSpace) {
		t.Fatalf("filling the quota: %v", err)
	}
	p.await(t, says("headline", "Quota reached")+` && document.querySelector("#verdict.down")`)
	top(t, n, "", 0, "^Quota reached")
}
