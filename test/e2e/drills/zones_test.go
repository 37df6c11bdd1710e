package drills

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/mtls"
)

const priorities = "--leader-priority=a=2,c=0"

// missedMarks returns the thresholds that a drill has missed, except durations, which depend on the machine.
func missedMarks(r *report.Report) (missed []string) {
	for _, m := range r.Marks {
		if !m.Kept && !onlySlow(&report.Report{Verdict: report.Missed, Marks: []report.Mark{m}}) {
			missed = append(missed, m.Name+": "+m.Value)
		}
	}
	return missed
}

func TestUnsafeZoneMissesTheDrill(t *testing.T) {
	check := func(t *testing.T, rounds int, args ...string) {
		dir := reportDir(t)
		got := quorumctl(t, slices.Concat([]string{"drill", "zone-outage", "--duration=8s", "--report", dir}, args)...)
		if got.code != 1 {
			t.Fatalf("exit code %d, want 1\n%s%s", got.code, got.stderr, got.stdout)
		}
		r := readReport(t, dir)
		if want := []string{"zones whose loss stops writes: 1 (a)"}; !slices.Equal(missedMarks(r), want) || len(r.Rounds) != rounds {
			t.Errorf("missed %q in %d rounds, want %q in %d", missedMarks(r), len(r.Rounds), want, rounds)
		}
	}
	t.Run("local", func(t *testing.T) { check(t, 2, "--local=3", "--zones=a,a,b") })
	t.Run("running, with an observer", func(t *testing.T) { // the main site is not taken down
		c := cluster.Start(t, cluster.Config{Flags: []string{"--enable-drills", "--drills-token=" + token, "--zone=a"}})
		observer := c.Add("--join="+c.Endpoints()[0], "--observer", "--zone=b")
		observer.Start()
		observer.AwaitReady()
		c.AwaitHealthy()
		check(t, 1, "--drills-token="+token, "--endpoints="+strings.Join(c.Endpoints(), ","))
	})
}

func TestZoneOutageNeedsZones(t *testing.T) {
	endpoints := "--endpoints=" + strings.Join(drillable(t).Endpoints(), ",")
	for want, args := range map[string][]string{
		"needs members in at least two zones": {endpoints, "--drills-token=" + token},
		"require --local":                     {endpoints, "--zones=a,b,c"},
		"each of the 3 members, but names 5":  {"--local=3", "--zones=a,a,b,b,c"},
		"needs 4 rounds to test these zones":  {"--local=3", "--rounds=1"},
		`"<b>" is not a zone name`:            {"--local=3", "--zones=a,<b>,c"},
	} {
		got := quorumctl(t, slices.Concat([]string{"drill", "zone-outage", "--report", reportDir(t)}, args)...)
		if got.code != 2 || !strings.Contains(got.stderr, want) {
			t.Errorf("%v: exit code %d, want 2 and %q\n%s", args, got.code, want, got.stderr)
		}
	}
}

// TestWithPriorities drills five members with zones, priorities, mTLS and authentication, of which one runs the previous release in the
// second half. The drills that kill members run on a temporary cluster. Without -full-length, only two drills run.
func TestWithPriorities(t *testing.T) {
	old, err := cluster.Released(cluster.PreviousRelease)
	if errors.Is(err, cluster.ErrNoHistory) {
		t.Skip(err)
	}
	testkit.Must(t, err)
	for _, mixed := range []bool{false, true} {
		for _, s := range drill.Scenarios() {
			if s.Observes || !*fullLength && s.Name != map[bool]string{false: "failover", true: "zone-outage"}[mixed] {
				continue
			}
			t.Run(fmt.Sprintf("%s,mixed=%t", s.Name, mixed), func(t *testing.T) {
				var older *cluster.Program
				if mixed {
					older = &old.Server
				}
				if s.NeedsProcesses {
					drillLocalZones(t, s.Name, older)
				} else {
					drillSecuredZones(t, s.Name, older)
				}
			})
		}
	}
}

func drillLocalZones(t *testing.T, scenario string, older *cluster.Program) {
	server, err := filepath.Abs("testdata/secured-server.sh")
	testkit.Must(t, err)
	authStatus := filepath.Join(t.TempDir(), "auth-status")
	t.Setenv("AUTH_STATUS", authStatus)
	t.Setenv("SERVER", cluster.QuorumKV(t).Path)
	t.Setenv("QUORUMCTL", cluster.Quorumctl(t))
	t.Setenv("OLDER", "")
	if older != nil {
		t.Setenv("OLDER", older.Path)
	}
	expectPass(t, scenario, []string{"--local=5", "--tls", "--zones=a,a,b,b,c", priorities, "--server=" + server})
	if status, err := os.ReadFile(authStatus); !strings.Contains(string(status), "Authentication Status: true") {
		t.Errorf("the drill ran without authentication: %q, %v", status, err)
	}
}

func drillSecuredZones(t *testing.T, scenario string, older *cluster.Program) {
	ca := mtls.NewCA(t)
	config, flags := ca.Client("root")
	c := cluster.New(t, cluster.Config{Nodes: 5, Secure: true, TLS: config, Flags: []string{"--enable-drills", "--drills-token=" + token}})
	zones := []string{"a", "a", "b", "b", "c"}
	for i, zone := range zones {
		n := c.Nodes[i]
		n.Set(ca.MemberFlags(n.Name, "127.0.0.1")...)
		n.Set("--zone="+zone, priorities)
		if i == 3 && older != nil {
			n.Use(*older)
		}
	}
	c.StartAll()
	flags = append(flags, "--endpoints="+strings.Join(c.Endpoints(), ","))
	for _, command := range []string{"user add root --no-password", "user grant-role root root", "auth enable"} {
		if got := quorumctl(t, append(strings.Fields(command), flags...)...); got.code != 0 {
			t.Fatalf("quorumctl %s: exit code %d\n%s", command, got.code, got.stderr)
		}
	}
	testkit.Eventually(t, "a member of the preferred zone leads", func() bool { return zones[c.Leader()] == "a" })
	c.AwaitHealthy()
	expectPass(t, scenario, append(flags, "--drills-token="+token))
	if leader := c.Leader(); leader > 1 {
		t.Errorf("the drill has left %s as the leader, which is not in the preferred zone", c.Nodes[leader].Name)
	}
}

func expectPass(t *testing.T, scenario string, flags []string) {
	dir := reportDir(t)
	short := slices.Clone(quick[scenario])
	if i := slices.Index(short, "--leader-priority"); i >= 0 {
		short = slices.Delete(short, i, i+2)
	}
	if scenario == "gray-failure" { // a transfer to the preferred zone restarts the detection, for which the short form has no time
		short = nil
	}
	got := quorumctl(t, slices.Concat([]string{"drill", scenario, "--report", dir}, flags, short)...)
	if got.code > 1 || !Acceptable(readReport(t, dir)) {
		t.Fatalf("exit code %d\n%s%s", got.code, got.stderr, got.stdout)
	}
	t.Log(readReport(t, dir).Summary)
}
