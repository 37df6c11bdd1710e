package availability

import (
	"cmp"
	"context"
	"encoding/json"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// askDoctorAfter schedules "quorumctl doctor" at the leader and at the last follower, with the delay as its timeout. The returned
// function waits for the findings.
func (s *system) askDoctorAfter(delay time.Duration) (findings func() string) {
	quorumctl, verdicts := cluster.Quorumctl(s.t), make(chan string, 2)
	for _, m := range []*testbed.Member{s.Members[leader], s.Members[len(s.Members)-1]} {
		s.background.Go(func() {
			if testbed.Sleep(s.t.Context(), delay) == nil {
				verdicts <- s.askDoctor(quorumctl, m, delay)
			}
		})
	}
	return func() string { return joinDistinct([]string{<-verdicts, <-verdicts}, " or ") }
}

// askDoctor returns the rules that have findings, or nothing if the member does not respond in time.
func (s *system) askDoctor(quorumctl string, m *testbed.Member, timeout time.Duration) string {
	ctx, cancel := context.WithTimeout(s.t.Context(), timeout)
	defer cancel()
	args := append([]string{"doctor", "--write-out=json", "--endpoints=" + m.ClientURL()}, s.ctlFlags...)
	output, _ := exec.CommandContext(ctx, quorumctl, args...).Output() // findings also make the command fail
	s.AppendLog(m.Name+".doctor.json", "%s", output)
	var report struct{ Findings []struct{ Rule string } }
	if json.Unmarshal(output, &report) != nil {
		return ""
	}
	var rules []string
	for _, finding := range report.Findings {
		rules = append(rules, finding.Rule)
	}
	return cmp.Or(joinDistinct(rules, ", "), "no finding")
}

func joinDistinct(items []string, separator string) string {
	slices.Sort(items)
	return strings.Join(slices.DeleteFunc(slices.Compact(items), func(item string) bool { return item == "" }), separator)
}
