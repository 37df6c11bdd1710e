package etcdtests

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// patience is for each of etcd's test programs.
const patience = 20 * time.Minute

// selection is a package of etcd's tests that start processes, and a pattern for -test.run.
type selection struct{ pkg, tests string }

// memberTests are etcd's tests of members and of users.
var memberTests = []selection{
	{"common", `^Test(Member(List|Add|Remove)|Auth[A-Z].*|User.*|Role.*)$`},
	{"e2e", `^(TestCtlV3Auth.*|TestCtlV3.*Member.*|TestRemoveNonExistingMember|TestMemberReplace.*|TestReproduce20340|TestRuntimeReconfig.*|` +
		`TestCurlV3ClusterOperations)$`},
}

// Decisions against which some of etcd's tests are: see docs/compatibility.md, "Changes of members".
const (
	atOnce  = "members may change in the first five seconds of a cluster"
	othersD = "members may be added while others are down"
	noAlarm = "the quota raises no alarm"
)

// differs has the tests that fail here, and why they should.
var differs = map[string]string{
	"TestMemberAdd/NotLearner/StrictReconfigCheck/NoWaitForQuorum/PeerTLS_and_ClientTLS":             atOnce,
	"TestMemberAdd/NotLearner/StrictReconfigCheck/NoWaitForQuorum/PeerAutoTLS_and_ClientAutoTLS":     atOnce,
	"TestMemberAdd/Learner/StrictReconfigCheck/NoWaitForQuorum/PeerTLS_and_ClientTLS":                atOnce,
	"TestMemberAdd/Learner/StrictReconfigCheck/NoWaitForQuorum/PeerAutoTLS_and_ClientAutoTLS":        atOnce,
	"TestMemberRemove/StrictReconfigCheck/NoWaitForQuorum/PeerTLS_and_ClientTLS":                     atOnce,
	"TestMemberRemove/StrictReconfigCheck/NoWaitForQuorum/PeerAutoTLS_and_ClientAutoTLS":             atOnce,
	"TestCtlV3MemberAddAsLearnerWithOneMemberDown/1_out_of_3_members_is_down,_reject_adding_member":  othersD,
	"TestCtlV3MemberAddAsLearnerWithOneMemberDown/2_out_of_5_members_are_down,_reject_adding_member": othersD,
	"TestAuthAlarm": noAlarm,
}

// TestMembers runs them, and lists each with its outcome.
func TestMembers(t *testing.T) { run(t, memberTests, differs) }

// TestForceNewCluster runs etcd's tests of --force-new-cluster, except two that open member/snap/db with bbolt.
func TestForceNewCluster(t *testing.T) {
	run(t, []selection{{"e2e", `^TestForceNewCluster(_AddLearner_MemberCount)?$`}}, nil)
}

// TestWatchDelay runs etcd's test of progress notifications beside heavy reads. That test measures time, so it needs a quiet machine.
func TestWatchDelay(t *testing.T) {
	run(t, []selection{{"e2e", `^TestWatchDelayForPeriodicProgressNotification$`}}, nil)
}

// run runs some of etcd's tests. All must pass except those in differs, which must fail.
func run(t *testing.T, programs []selection, differs map[string]string) {
	testkit.SkipIfShort(t, "takes minutes")
	bin := t.TempDir()
	for name, path := range map[string]string{"etcd": cluster.QuorumKV(t).Path, "etcdctl": cluster.Quorumctl(t), "etcdutl": cluster.Etcdutl(t)} {
		if err := os.Symlink(path, filepath.Join(bin, name)); err != nil {
			t.Fatal(err)
		}
	}
	runtime.LockOSThread() // the programs are to end with this thread
	defer runtime.UnlockOSThread()
	seen := map[string]bool{}
	for _, p := range programs {
		program := filepath.Join(bin, p.pkg+".test")
		goCommand(t, "test", "-c", "-tags=e2e", "-o", program, "go.etcd.io/etcd/tests/v3/"+p.pkg)
		ctx, cancel := context.WithTimeout(t.Context(), patience)
		defer cancel()
		cmd := isolated(ctx, program, "-test.v", "-test.run="+p.tests, "-bin-dir="+bin)
		cmd.Dir = strings.TrimSpace(goCommand(t, "list", "-tags=e2e", "-f={{.Dir}}", "go.etcd.io/etcd/tests/v3/"+p.pkg)) // its certificates are near
		output, err := cmd.CombinedOutput()
		outcomes := parse(output)
		if len(outcomes) == 0 {
			t.Fatalf("etcd's tests in %s: %v\n%s", p.pkg, err, output)
		}
		for _, o := range outcomes {
			seen[o.test] = true
			why, expected := differs[o.test]
			switch {
			case o.result == "FAIL" && expected:
				t.Logf("differs  %s: %s", o.test, why)
			case expected:
				t.Errorf("%s  %s, and should not: %s", o.result, o.test, why)
			case o.result != "PASS":
				t.Errorf("%s  %s\n%s", o.result, o.test, o.output)
			default:
				t.Logf("pass     %s", o.test)
			}
		}
	}
	for test := range differs {
		if !seen[test] {
			t.Errorf("etcd has no test %s", test)
		}
	}
}

// outcome is that of one of etcd's tests without subtests.
type outcome struct {
	test, result string
	output       []byte // of a failed one
}

var (
	resultLine = regexp.MustCompile(`(?m)^ *--- (PASS|FAIL|SKIP): (\S+) \(.*\)$`)
	runLine    = regexp.MustCompile(`(?m)^=== RUN +(\S+)$`)
)

func parse(output []byte) (all []outcome) {
	results := resultLine.FindAllSubmatch(output, -1)
	for _, r := range results {
		o := outcome{test: string(r[2]), result: string(r[1])}
		if bytes.Contains(output, []byte("=== RUN   "+o.test+"/")) {
			continue // its subtests tell more
		}
		if o.result == "FAIL" {
			if _, rest, found := bytes.Cut(output, []byte("=== RUN   "+o.test+"\n")); found {
				if next := runLine.FindIndex(rest); next != nil {
					rest = rest[:next[0]]
				}
				o.output = rest
			}
		}
		all = append(all, o)
	}
	return all
}

// goCommand runs go in the module with etcd's tests, and returns what it prints.
func goCommand(t *testing.T, args ...string) string {
	t.Helper()
	cmd := exec.Command("go", args...)
	cmd.Dir = "own"
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("go %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return string(out)
}
