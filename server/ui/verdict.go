package ui

import (
	"fmt"
	"slices"
	"strings"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/cli/hints"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// verdict says how the cluster is, and what to do if it is not well.
type verdict struct {
	State    state  `json:"state"`
	Headline string `json:"headline"`
	Meaning  string `json:"meaning"` // what it means for clients
	Tasks    []task `json:"tasks"`

	lost bool // there is no majority
}

type state string

const (
	well      state = "well"
	attention state = "attention" // clients are served, and somebody has to look
	down      state = "down"      // some clients are not served
)

// task is one thing to see to.
type task struct {
	Who  string `json:"who"` // the name of a member, or ""
	What string `json:"what"`
	Do   string `json:"do"` // "" if what is wrong says it
}

type alarm struct {
	task
	space bool // writes that need some are refused
}

func alarmsOf(all []apply.Alarm, names map[uint64]string) (found []alarm) {
	for _, a := range all {
		found = append(found, alarm{
			task{names[a.Member], "Alarm " + a.Type.String() + ":", hints.Alarm(a.Type)}, a.Type == pb.AlarmType_NOSPACE,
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

func (r row) reports(prefix string) bool {
	return slices.ContainsFunc(r.Problems, func(p string) bool { return strings.HasPrefix(p, prefix) })
}

func anyReports(members []row, prefix string) bool {
	return slices.ContainsFunc(members, func(m row) bool { return m.reports(prefix) })
}

// judge decides by what members say, and who says nothing. self is who asks them.
func judge(self string, members []row, alarms []alarm) verdict {
	var silent, missing, ill []string
	voters, alive, stalled := 0, 0, 0
	v := verdict{State: well, Tasks: []task{}}
	for _, m := range members {
		if m.Votes {
			voters++
		}
		if m.Answers && m.Votes {
			alive++
			if m.reports(stallProblem) {
				stalled++
			}
		}
		if !m.Answers {
			silent = append(silent, m.Name)
		}
		if m.heard {
			v.Tasks = append(v.Tasks, task{Who: m.Name, What: "is heard by the leader, but not by " + self + ": look at the network between the two"})
		} else if !m.Answers {
			missing = append(missing, m.Name)
		}
		for _, p := range m.Problems {
			v.Tasks = append(v.Tasks, task{Who: m.Name, What: p})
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
	led := slices.ContainsFunc(members, func(m row) bool { return m.Leads && m.Answers && m.Name != self })
	spare := alive - (voters/2 + 1)
	v.lost = spare < 0 && !led
	v.Tasks = append(start(missing, v.lost), v.Tasks...)
	switch {
	case v.lost:
		v.State, v.Headline = down, fmt.Sprintf("No majority: %s %s not answer", list(silent), plural(len(silent), "does", "do"))
		v.Meaning = self + " takes no writes, and answers only reads that may be old: " + hints.Majority + "."
	case !slices.ContainsFunc(members, func(m row) bool { return m.Leads }):
		v.State, v.Headline = down, "There is no leader at the moment"
		v.Meaning = "An election takes a second or two. Writes wait for it."
	case full:
		v.State, v.Headline = down, "There is no space: writes that need some are refused"
		v.Meaning = "Reads, deletes and compactions work."
	case anyReports(members, quotaProblem):
		v.State, v.Headline = down, "Quota reached: writes that do not fit are refused"
		v.Meaning = "Reads, deletes and compactions work."
	case spare >= 0 && stalled > spare:
		v.State, v.Headline = down, "Disk stalled: writes wait"
		v.Meaning = "Too few voters can write to their WAL to form a quorum."
	case len(silent) > 0:
		v.State, v.Headline = attention, fmt.Sprintf("%s %s not answer", list(silent), plural(len(silent), "does", "do"))
		v.Meaning = "Clients are served. " + margin(voters, spare)
	case len(alarms) > 0:
		v.State, v.Headline, v.Meaning = attention, "An alarm is raised", "Clients are served. "+margin(voters, spare)
	case len(ill) > 0:
		v.State, v.Headline = attention, fmt.Sprintf("%s %s attention", list(ill), plural(len(ill), "needs", "need"))
		v.Meaning = "Clients are served. " + margin(voters, spare)
	case len(members) == 1:
		v.Headline, v.Meaning = "All is well", "There is one member. While it is down, nobody is served."
	default:
		v.Headline, v.Meaning = "All is well", fmt.Sprintf("All %d members answer. %s", len(members), margin(voters, spare))
	}
	if anyReports(members, drillProblem) {
		v.Meaning += " A drill is under way: its faults are meant, and end by themselves."
	}
	return v
}

// start says what to do about members that are not there.
func start(missing []string, majorityLost bool) []task {
	if len(missing) == 0 {
		return []task{}
	}
	their := "its"
	if len(missing) > 1 {
		their = "their"
	}
	t := task{What: fmt.Sprintf("Start %s, or look at %s network.", list(missing), their)}
	if majorityLost {
		t.Do = fmt.Sprintf("If %s data is lost for good, `quorumctl recover DIR --plan` says what can be saved from this member.", their)
	} else {
		t.Do = fmt.Sprintf("If %s data is lost for good, let a new member join, and remove %s with `quorumctl member remove --dead`.", their, list(missing))
	}
	return []task{t}
}

func margin(voters, spare int) string {
	switch {
	case voters == 1:
		return "There is one voter, and writes stop if it fails."
	case spare <= 0:
		return "No further member may fail, or writes stop."
	case spare == 1:
		return "One may fail without harm."
	}
	return fmt.Sprintf("%d may fail without harm.", spare)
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
