package verdicts

import (
	"compress/gzip"
	"encoding/json"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/internal/drill/report"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

var suite = testbed.Suite[plan]{Name: "verdicts", Dir: "testdata", Draw: draw, Seeds: 100}

var keptReports = flag.String("reports", "", "keep the reports of the drills in this directory")

func TestMain(m *testing.M) {
	os.Setenv("GOMAXPROCS", "1") // the many processes mostly wait, and their idle threads would spin
	suite.Main(m)
}

func TestPlans(t *testing.T) { suite.CheckPlans(t) }

func TestVerdicts(t *testing.T) { suite.Run(t, suite.Select(t), judge) }

// starting is a semaphore. A start needs the most CPU time, so a busy machine, on which starts take longer, runs fewer cases at once.
var starting = make(chan struct{}, 2)

func setUp(t *testing.T, p plan, programs cluster.Release) *operator {
	starting <- struct{}{}
	defer func() { <-starting }()
	o := startDrill(newSite(t, p, programs))
	o.await("running the load")
	return o
}

func judge(t *testing.T, p plan, programs cluster.Release) (problems []string) {
	t.Parallel()
	o := setUp(t, p, programs)
	defer func() {
		if len(problems) > 0 || t.Failed() {
			t.Log(strings.Join(o.drill.Lines(), "\n"))
		}
	}()
	if p.Drill == observe {
		o.accompanyObservation()
	} else {
		o.accompanyInjection()
	}
	code, _ := o.drill.AwaitExit(limit)
	if code != 0 && code != 1 {
		return []string{fmt.Sprint("the drill did not run: exit code ", code)}
	}
	r, h := readResults(t, filepath.Join(o.dir, "report"))
	t.Logf("%s, %s %s, %s: %s: %s", p.Drill, p.Staging, p.Fault, p.Aftermath, r.Verdict, r.Summary)
	problems = o.facts.misaimed
	if (code == 0) != (r.Verdict == report.Passed) {
		problems = append(problems, fmt.Sprintf("the verdict %s has the exit code %d", r.Verdict, code))
	}
	if p.losesWrites() {
		return append(problems, judgeLoss(o.facts.rollback, r, h)...)
	}
	return append(problems, judgeSoundCluster(p, o.facts, r)...)
}

func judgeLoss(to rollback, r *report.Report, h *history.History) (problems []string) {
	if r.Verdict != report.Violated {
		return []string{fmt.Sprintf("the verdict is %s despite lost writes", r.Verdict)}
	}
	fewest, shortest := lostAfter(h, to.latest)
	most, longest := lostAfter(h, to.earliest)
	if got := r.Figures.WritesLost; got < max(1, fewest) || got > most {
		problems = append(problems, fmt.Sprintf("the report counts %d lost writes, want %d to %d", got, fewest, most))
	}
	if got := r.Figures.LostPeriod; got < shortest || got > longest {
		problems = append(problems, fmt.Sprintf("the lost writes span %v, want %v to %v", got, shortest, longest))
	}
	return problems
}

func judgeSoundCluster(p plan, f facts, r *report.Report) (problems []string) {
	if r.Verdict == report.Violated || r.Figures.WritesLost > 0 {
		return []string{"false violation: " + r.Summary}
	}
	for _, m := range r.Marks {
		if !m.Kept && strings.Contains(m.Name, "minority") {
			problems = append(problems, fmt.Sprintf("false violation: %s: %s", m.Name, m.Value))
		}
	}
	mayPass, mayMiss := allowed(p, f)
	switch passed := r.Verdict == report.Passed || wasOnlySlow(r); {
	case passed && !mayPass:
		problems = append(problems, "false pass: "+r.Summary)
	case !passed && !mayMiss:
		problems = append(problems, "a correctly staged drill did not pass: "+r.Summary)
	case !passed && (r.Unproven() == nil || !strings.HasSuffix(r.Summary, ". "+r.Unproven().Advice)):
		problems = append(problems, "the summary does not say what to change: "+r.Summary)
	case !passed && !strings.Contains(r.Unproven().Claim, lackingPremise(p)):
		problems = append(problems, "the summary names the wrong premise: "+r.Summary)
	}
	return problems
}

// allowed returns the right verdicts for a cluster that has lost nothing. Both are right only where a race decides what the drill can see.
func allowed(p plan, f facts) (mayPass, mayMiss bool) {
	isPartition := p.Fault == testbed.Partition.Name
	switch {
	case p.Drill == observe: // it makes no claim about the fault
		mayPass = true
	case p.Drill == splitBrain && !isPartition:
		mayMiss = true
	case p.Staging == right:
		mayPass = true
	case p.Staging == endsEarly && p.Drill == splitBrain:
		mayPass, mayMiss = !f.rejoined, true
	case p.Staging == endsEarly: // the failover has happened, but a request to a silent member needs time to fail
		mayPass, mayMiss = true, p.Fault != testbed.Kill.Name && p.Lasts < 3*p.Election
	default:
		mayMiss = true
	}
	if p.Aftermath == deadMember {
		return mayPass && f.diedLate, true
	}
	return mayPass, mayMiss
}

// lackingPremise returns a part of the first premise that a drill cannot prove, or "" if that depends on timing.
func lackingPremise(p plan) string {
	switch {
	case p.Drill == observe:
		return "recovered"
	case p.Staging == none, p.Staging == wrongMember:
		return "struck"
	case p.Staging != right:
		return ""
	case p.Drill == splitBrain && p.Fault != testbed.Partition.Name:
		return "reach the minority"
	}
	return "recovered"
}

// wasOnlySlow reports whether a drill has all its evidence, and has missed only thresholds for durations.
func wasOnlySlow(r *report.Report) bool {
	missed := slices.DeleteFunc(slices.Clone(r.Marks), func(m report.Mark) bool { return m.Kept })
	missedOthers := slices.ContainsFunc(missed, func(m report.Mark) bool { return !strings.HasPrefix(m.Bound, "<= ") || m.Value == "never" })
	hasEvidence := r.Unproven() == nil && r.Unchecked() == nil
	return hasEvidence && len(missed) > 0 && !missedOthers
}

// readResults also copies the directory to the one in the flag -reports.
func readResults(t *testing.T, dir string) (r *report.Report, h *history.History) {
	if keep := *keptReports; keep != "" {
		testkit.Must(t, os.CopyFS(filepath.Join(keep, filepath.Base(t.Name())), os.DirFS(dir)))
	}
	text, err := os.ReadFile(filepath.Join(dir, report.DataName))
	testkit.Must(t, err)
	testkit.Must(t, json.Unmarshal(text, &r))
	file, err := os.Open(filepath.Join(dir, "history.jsonl.gz"))
	testkit.Must(t, err)
	defer file.Close()
	lines, err := gzip.NewReader(file)
	testkit.Must(t, err)
	h, err = history.Read(lines)
	testkit.Must(t, err)
	return r, h
}
