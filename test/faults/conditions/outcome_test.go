package conditions

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// outcome is what one system did during a plan.
type outcome struct {
	name                string
	members             []string  // by role
	begin               time.Time // of the series
	series              []series
	firstTerm, lastTerm uint64
	exited, recovery    error
}

func (o outcome) String() string {
	text := fmt.Sprintf("%s: leader %s, followers %v, term %d to %d, successes per second from %s\n",
		o.name, o.members[0], o.members[1:], o.firstTerm, o.lastTerm, o.begin.Format(time.TimeOnly))
	for _, s := range o.series {
		text += fmt.Sprintf("  %v\n", s)
	}
	if o.exited != nil {
		text += fmt.Sprintf("  %v\n", o.exited)
	}
	if o.recovery != nil {
		text += fmt.Sprintf("  no recovery: %v\n", o.recovery)
	}
	return text
}

// series holds the results of one probe.
type series struct {
	name    string
	results []error
}

func failures(results []error) []error {
	return slices.DeleteFunc(slices.Clone(results), func(err error) bool { return err == nil })
}

// percentWithout returns the share of the requests that remains without the given failures.
func (s series) percentWithout(failed []error) int {
	return 100 * (len(s.results) - len(failed)) / len(s.results)
}

func (s series) percentServed() int { return s.percentWithout(failures(s.results)) }

func (s series) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "%-12s %3d %%  ", s.name, s.percentServed())
	for second := range slices.Chunk(s.results, int(time.Second/probeInterval)) {
		fmt.Fprint(&text, len(second)-len(failures(second)))
	}
	if failed := failures(s.results); len(failed) > 0 {
		fmt.Fprintf(&text, "  last error: %.100v", failed[len(failed)-1])
	}
	return text.String()
}

// requiredPercent returns the share of requests that QuorumKV must serve. The margin allows for a few elections on a busy machine. It
// is wider if etcd fails many requests too, because chance then has a large effect on both systems.
func requiredPercent(etcd int) int {
	switch {
	case etcd >= 75:
		return etcd - 25
	case etcd >= 50:
		return etcd / 2
	}
	return 0
}

// judge reports where the reference, which is normally etcd, kept serving and QuorumKV did not. The notes say what was excused or
// not compared.
func judge(p plan, reference, quorumkv outcome) (problems, notes []string) {
	for i, theirs := range reference.series {
		ours, required := quorumkv.series[i], requiredPercent(theirs.percentServed())
		if required == 0 {
			notes = append(notes, fmt.Sprintf("%s are not compared, because %s served only %d %%", theirs.name, reference.name, theirs.percentServed()))
		}
		if ours.percentServed() >= required {
			continue
		}
		failed := failures(ours.results)
		for _, d := range knownDifferences {
			if before := len(failed); d.appliesTo(p) {
				if failed = slices.DeleteFunc(failed, d.explains); len(failed) < before {
					notes = append(notes, fmt.Sprintf("%d failed %s are a known difference: %s", before-len(failed), ours.name, d.reason))
				}
			}
		}
		if ours.percentWithout(failed) < required {
			problems = append(problems, fmt.Sprintf("%s served %d %% of the %s, and %s %d %%",
				reference.name, theirs.percentServed(), ours.name, quorumkv.name, ours.percentServed()))
		}
	}
	if quorumkv.exited != nil && reference.exited == nil {
		problems = append(problems, fmt.Sprintf("%s kept running, and %s did not: %v", reference.name, quorumkv.name, quorumkv.exited))
	}
	if quorumkv.recovery != nil {
		problems = append(problems, fmt.Sprintf("%s did not recover after the faults: %v", quorumkv.name, quorumkv.recovery))
	}
	return problems, notes
}

func TestJudge(t *testing.T) {
	timeout, noSpace := context.DeadlineExceeded, rpctypes.ErrNoSpace
	served := func(percent int, err error) outcome {
		return outcome{series: []series{{"puts", append(make([]error, percent), slices.Repeat([]error{err}, 100-percent)...)}}}
	}
	all := served(100, nil)
	for name, tc := range map[string]struct {
		steps          string
		etcd, quorumkv outcome
		problems       int
	}{
		"a few elections":                 {"", all, served(85, timeout), 0},
		"one of three members fails":      {"", all, served(67, timeout), 1},
		"both are impaired":               {"", served(67, timeout), served(40, timeout), 0},
		"only etcd has a quorum":          {"", served(60, timeout), served(5, timeout), 1},
		"neither serves":                  {"", served(20, timeout), served(0, timeout), 0},
		"an exit":                         {"", all, outcome{series: all.series, exited: timeout}, 1},
		"all disks are low":               {"low-disk 24MiB on all", all, served(0, noSpace), 0},
		"low disks and another error":     {"low-disk 24MiB on all", all, served(0, timeout), 1},
		"low disks and no recovery":       {"low-disk 24MiB on all", all, outcome{series: all.series, recovery: noSpace}, 1},
		"disks that have space again":     {"low-disk 24MiB on all for 5s", all, served(0, noSpace), 1},
		"disks above the threshold":       {"low-disk 64MiB on all", all, served(0, noSpace), 1},
		"a low disk beside a quorum":      {"low-disk 24MiB on 0", all, served(0, noSpace), 1},
		"the quorum needs a low disk":     {"low-disk 24MiB on 1; sigkill on 0", all, served(0, noSpace), 0},
		"a one-way link beside a quorum":  {"blocked-dial on 1", all, served(0, timeout), 1},
		"the quorum needs a one-way link": {"blocked-dial on 1; sigkill on 0", all, served(0, timeout), 0},
	} {
		p := plan{Plan: testbed.Plan{Members: 3, Steps: testbed.MustParse(tc.steps)}}
		if got, _ := judge(p, tc.etcd, tc.quorumkv); len(got) != tc.problems {
			t.Errorf("%s: got %q, want %d problems", name, got, tc.problems)
		}
	}
}
