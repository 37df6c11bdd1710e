package cluster

import (
	"context"
	"errors"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/hints"
)

func newEndpointHealth(run *program.Run, cluster *bool) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check the health of each endpoint",
		Long: `Check that each endpoint can serve a linearizable read, which requires a quorum, that its writes are not stuck, and
that no alarm is active.

All endpoints are checked in parallel. The exit code is 1 if an endpoint is unhealthy, or if the endpoints report
two cluster IDs or two working leaders.`,
		Example: `  quorumctl endpoint health
  quorumctl endpoint health --cluster -w table`,
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.RunE = func(cmd *cobra.Command, _ []string) error {
		s, err := newSurvey(run, cmd, cluster)
		if err != nil {
			return err
		}
		list := make([]output.Health, len(s.targets))
		failures := make([]*exit.Error, len(s.targets))
		ids := make([]uint64, len(s.targets))
		seen := make([]observation, len(s.targets))
		compare := len(s.others) > 0 || slices.ContainsFunc(s.targets, func(ep string) bool { return ep != s.targets[0] })
		var checks sync.WaitGroup
		for i, ep := range s.targets {
			checks.Go(func() { list[i], ids[i], failures[i] = health(s.Settings, ep) })
			if compare {
				checks.Go(func() { seen[i] = observeOne(s.Settings, ep, statusOf) })
			}
		}
		checks.Wait()
		warnSkipped(run.Stderr, s.members, s.targets, ids)
		split := s.findSplit(seen)

		unhealthy := exit.Errorf(exit.Failure, "unhealthy cluster")
		sick := false
		for i, f := range failures {
			if problem, ok := split.outlier(s.targets[i]); ok {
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
			return split.report(unhealthy.Hints)
		case sick:
			run.Stdout.Flush()
			return unhealthy
		}
		return nil
	}
	return cmd
}

// linearizableRead reads some key through consensus. To be denied permission is a success: the response went through consensus.
func linearizableRead(ctx context.Context, c *connection.Session) error {
	if _, err := c.Get(ctx, "health"); !errors.Is(err, rpctypes.ErrPermissionDenied) {
		return err
	}
	return nil
}

// health checks that an endpoint serves linearizable reads and has no alarms. It also returns the ID of the member that responded.
func health(s connection.Settings, endpoint string) (h output.Health, id uint64, f *exit.Error) {
	h.Endpoint = endpoint
	f = ask(s, endpoint, func(ctx context.Context, c *connection.Session) error {
		start := time.Now()
		err := linearizableRead(ctx, c)
		h.Took = time.Since(start).String()
		if err != nil {
			return err
		}
		list, err := c.AlarmList(ctx)
		h.Error, id = alarms(list, err), (*pb.AlarmResponse)(list).GetHeader().GetMemberId()
		h.Healthy = h.Error == ""
		return nil
	})
	if f != nil {
		h.Error = f.Err.Error()
	}
	return h, id, f
}

// noAlarmList is etcdctl's text for an endpoint that cannot commit: such a member does not list its alarms.
const noAlarmList = "Unable to fetch the alarm list"

// alarms says in etcdctl's words what is wrong, or nothing.
func alarms(r *clientv3.AlarmResponse, err error) string {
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
