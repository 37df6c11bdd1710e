package cluster

import (
	"strings"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/hints"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
)

func newEndpointHealth(run *program.Run, cluster *bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check the health of each endpoint",
		Long: `Check that each endpoint can serve a linearizable read and commit an entry, which both require a quorum, and that no
alarm is active.

All endpoints are checked in parallel. The exit code is 1 if an endpoint is unhealthy, or if the endpoints report
two cluster IDs, two working leaders, or two processes with one member ID.`,
		Example: `  quorumctl endpoint health
  quorumctl endpoint health --cluster -w table`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		s, err := newEndpointSet(run, cmd, args, cluster)
		if err != nil {
			return err
		}
		result := s.judge(survey.Questions{Read: true, Alarms: true})
		split, failures := result.Split, s.explain(result, func(w judge.Witness) error { return w.Read.Err })
		list := make([]output.Health, len(s.targets))
		ids := make([]uint64, len(s.targets))
		for i, w := range result.Witnesses[:len(s.targets)] {
			list[i], ids[i] = healthRow(w, failures[i]), w.Alarms.GetHeader().GetMemberId()
		}
		skipped := checkSkipped(run.Stderr, s.members, s.targets, ids)

		unhealthy := exit.Errorf(exit.Failure, "unhealthy cluster")
		sick := false
		for i, f := range failures {
			if problem, ok := split.Outlier(s.targets[i]); ok {
				list[i].Healthy, list[i].Error = false, problem // this also explains a failed read
				continue
			}
			if f == nil {
				if list[i].Error != "" {
					sick = true
					unhealthy.Hint("%s: %s", s.targets[i], alarmHint(list[i].Error))
				}
				continue
			}
			if f.Code == exit.BadArgs {
				return f // nothing was asked: the settings are wrong
			}
			sick = true
			unhealthy.Hints = append(unhealthy.Hints, f.Hints...)
		}
		if err := s.Health(list); err != nil {
			return err
		}
		switch {
		case split != nil:
			run.Stdout.Flush()
			return splitError(split, unhealthy.Hints)
		case sick:
			run.Stdout.Flush()
			return unhealthy
		}
		return skipped
	}
	return cmd
}

func healthRow(w judge.Witness, failure *exit.Error) output.Health {
	h := output.Health{Endpoint: w.Endpoint}
	if w.Read != nil {
		h.Took = w.Read.Took.String()
	}
	if failure != nil {
		h.Error = failure.Err.Error()
	} else {
		h.Error = alarms(w.Alarms, w.AlarmsErr)
	}
	h.Healthy = h.Error == ""
	return h
}

// noAlarmList is etcdctl's text for an endpoint that cannot commit: such a member does not list its alarms.
const noAlarmList = "Unable to fetch the alarm list"

// alarms says in etcdctl's words what is wrong, or nothing.
func alarms(r *pb.AlarmResponse, err error) string {
	if err != nil {
		return noAlarmList
	}
	if len(r.Alarms) == 0 {
		return ""
	}
	var text strings.Builder
	text.WriteString("Active Alarm(s): ")
	for _, alarm := range r.Alarms {
		switch kind := alarm.GetAlarm(); kind {
		case pb.AlarmType_NOSPACE, pb.AlarmType_CORRUPT:
			text.WriteString(kind.String() + " ")
		default:
			text.WriteString("UNKNOWN ")
		}
	}
	return text.String()
}

func alarmHint(text string) string {
	for _, kind := range []pb.AlarmType{pb.AlarmType_CORRUPT, pb.AlarmType_NOSPACE} {
		if strings.Contains(text, kind.String()) {
			return hints.Alarm(kind)
		}
	}
	if text == noAlarmList {
		return "reads work, but writes may be blocked; `quorumctl doctor` names the cause"
	}
	return hints.Alarm(pb.AlarmType_NONE)
}
