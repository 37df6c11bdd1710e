package ui

import (
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/cli/hints"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/storage/apply"
)

type alarm struct {
	task  uiapi.Task
	space bool // writes that need some are refused
}

func alarmsOf(all []apply.Alarm, names map[uint64]string) (found []alarm) {
	for _, a := range all {
		found = append(found, alarm{
			task:  uiapi.Task{Who: names[a.Member], What: "Alarm " + a.Type.String() + ":", Do: hints.Alarm(a.Type)},
			space: a.Type == pb.AlarmType_NOSPACE,
		})
	}
	return found
}

// Prefixes of the problems that change the verdict. Members of all builds send them, so they must not change.
const (
	drillProblem = "drill: "
	quotaProblem = "quota: "
	stallProblem = "disk stalled "
)

func reports(m uiapi.Member, prefix string) bool {
	return slices.ContainsFunc(m.Problems, func(p string) bool { return strings.HasPrefix(p, prefix) })
}

func anyReports(members []uiapi.Member, prefix string) bool {
	return slices.ContainsFunc(members, func(m uiapi.Member) bool { return reports(m, prefix) })
}

// judge decides by what members say, and who says nothing. self is who asks them.
func judge(self string, members []uiapi.Member, alarms []alarm) uiapi.Health {
	var silent, missing, ill []string
	voters, alive, stalled := 0, 0, 0
	v := uiapi.Health{State: uiapi.Well, Tasks: []uiapi.Task{}}
	for _, m := range members {
		if m.Votes {
			voters++
		}
		if m.Answers && m.Votes {
			alive++
			if reports(m, stallProblem) {
				stalled++
			}
		}
		if !m.Answers {
			silent = append(silent, m.Name)
		}
		if m.ReachesLeader {
			v.Tasks = append(v.Tasks, uiapi.Task{
				Who: m.Name, What: "is reachable from the leader, but not from " + self + ": check the network between the two members",
			})
		} else if !m.Answers {
			missing = append(missing, m.Name)
		}
		for _, p := range m.Problems {
			v.Tasks = append(v.Tasks, uiapi.Task{Who: m.Name, What: p})
		}
		if m.Answers && len(m.Problems) > 0 {
			ill = append(ill, m.Name)
		}
	}
	full := false
	for _, a := range alarms {
		v.Tasks = append(v.Tasks, a.task)
		full = full || a.space
	}
	// A leader elsewhere that answers has a majority, whomever this member reaches.
	led := slices.ContainsFunc(members, func(m uiapi.Member) bool { return m.Leads && m.Answers && m.Name != self })
	spare := alive - (voters/2 + 1)
	v.QuorumLost = spare < 0 && !led
	v.Tasks = append(start(missing, v.QuorumLost), v.Tasks...)
	unreachable := list(silent) + plural(len(silent), " is", " are") + " unreachable"
	switch {
	case v.QuorumLost:
		v.State, v.Headline = uiapi.Down, "Quorum lost: "+unreachable
		v.Meaning = self + " accepts no writes and serves only serializable reads, which may be stale: " + hints.Majority + "."
	case !slices.ContainsFunc(members, func(m uiapi.Member) bool { return m.Leads }):
		v.State, v.Headline = uiapi.Down, "The cluster has no leader"
		v.Meaning = "An election takes a second or two. Writes wait until it finishes."
	case full:
		v.State, v.Headline = uiapi.Down, "Out of space: writes that need more space are rejected"
		v.Meaning = "Reads, deletes and compactions work."
	case anyReports(members, quotaProblem):
		v.State, v.Headline = uiapi.Down, "Quota reached: writes that do not fit are rejected"
		v.Meaning = "Reads, deletes and compactions work."
	case spare >= 0 && stalled > spare:
		v.State, v.Headline = uiapi.Down, "Disk stalled: writes are blocked"
		v.Meaning = "Too few voters can write to their WAL to form a quorum."
	case len(silent) > 0:
		v.State, v.Headline = uiapi.Attention, unreachable
		v.Meaning = "Requests are being served. " + margin(voters, spare)
	case len(alarms) > 0:
		v.State, v.Headline, v.Meaning = uiapi.Attention, "An alarm is active", "Requests are being served. "+margin(voters, spare)
	case len(ill) > 0:
		v.State, v.Headline = uiapi.Attention, fmt.Sprintf("%s %s attention", list(ill), plural(len(ill), "needs", "need"))
		v.Meaning = "Requests are being served. " + margin(voters, spare)
	case len(members) == 1:
		v.Headline, v.Meaning = "The cluster is healthy", "It has one member, so it is unavailable whenever that member is down."
	default:
		v.Headline, v.Meaning = "The cluster is healthy", fmt.Sprintf("All %d members are reachable. %s",
			len(members), margin(voters, spare))
	}
	if anyReports(members, drillProblem) {
		v.Meaning += " A drill is running: its faults are intentional and expire automatically."
	}
	return v
}

// start says what to do about members that are not there.
func start(missing []string, majorityLost bool) []uiapi.Task {
	if len(missing) == 0 {
		return []uiapi.Task{}
	}
	their := "its"
	if len(missing) > 1 {
		their = "their"
	}
	t := uiapi.Task{What: fmt.Sprintf("Start %s, or check %s network.", list(missing), their)}
	if majorityLost {
		t.Do = fmt.Sprintf("If %s data is permanently lost, `quorumctl recover DIR --plan` shows what can be recovered from this member.",
			their)
	} else {
		t.Do = fmt.Sprintf("If %s data is permanently lost, add a new member and remove %s with `quorumctl member remove --dead`.",
			their, list(missing))
	}
	return []uiapi.Task{t}
}

func margin(voters, spare int) string {
	switch {
	case voters == 1:
		return "There is one voter, and writes stop if it fails."
	case spare <= 0:
		return "If another voter fails, quorum is lost and writes stop."
	case spare == 1:
		return "The cluster can tolerate 1 member failure."
	}
	return fmt.Sprintf("The cluster can tolerate %d member failures.", spare)
}

// list joins names: a, b and c.
func list(names []string) string {
	if len(names) < 2 {
		return strings.Join(names, "")
	}
	return strings.Join(names[:len(names)-1], ", ") + " and " + names[len(names)-1]
}

func plural(n int, one, many string) string {
	if n == 1 {
		return one
	}
	return many
}
