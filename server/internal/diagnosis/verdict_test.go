package diagnosis

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/cli/hints"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestVerdict(t *testing.T) {
	member := func(name string, change func(*uiapi.Member)) uiapi.Member {
		r := uiapi.Member{Name: name, Votes: true, Answers: true}
		if change != nil {
			change(&r)
		}
		return r
	}
	silent := func(r *uiapi.Member) { r.Answers = false }
	ill := func(r *uiapi.Member) { r.Problems = []string{"disk stalled for 3.0 s"} }
	drilled := func(r *uiapi.Member) {
		r.Problems = []string{"drill: messages from and to all peers cut, until 2026-03-04T05:06:07Z"}
	}
	kinds := map[string]peerpb.Problem_Kind{"disk": peerpb.Problem_DISK_STALL, "drill:": peerpb.Problem_DRILL, "quota:": peerpb.Problem_QUOTA}
	leads := func(r *uiapi.Member) { r.Leads = true }
	leadsWith := func(problem string) func(*uiapi.Member) {
		return func(r *uiapi.Member) { r.Leads, r.Problems = true, []string{problem} }
	}
	for _, c := range []struct {
		name     string
		members  []uiapi.Member
		alarms   []apply.Alarm
		state    uiapi.State
		headline string
		says     string // in what it means and what to do
	}{
		{"well", []uiapi.Member{member("n1", leads), member("n2", nil), member("n3", nil)}, nil, uiapi.Well, "The cluster is healthy",
			"tolerate 1 member failure"},
		{"five", []uiapi.Member{member("n1", leads), member("n2", nil), member("n3", nil), member("n4", nil), member("n5", nil)}, nil,
			uiapi.Well, "The cluster is healthy", "tolerate 2 member failures"},
		{"alone", []uiapi.Member{member("n1", leads)}, nil, uiapi.Well, "The cluster is healthy", "one member"},
		{"one silent", []uiapi.Member{member("n1", leads), member("n2", silent), member("n3", nil)}, nil,
			uiapi.Attention, "n2 is unreachable", "Start n2"},
		{"a learner silent", []uiapi.Member{member("n1", leads), member("n2", nil), member("n3", nil), member("n4", func(r *uiapi.Member) { r.Answers, r.Votes = false, false })}, nil,
			uiapi.Attention, "n4 is unreachable", "tolerate 1 member failure"},
		{"cut off from one", []uiapi.Member{member("n1", leads), member("n2", func(r *uiapi.Member) { r.Answers, r.ReachesLeader = false, true }), member("n3", nil)}, nil,
			uiapi.Attention, "n2 is unreachable", "check the network between"},
		{"no majority", []uiapi.Member{member("n1", nil), member("n2", silent), member("n3", silent)}, nil,
			uiapi.Down, "Quorum lost: n2 and n3 are unreachable", "may still be serving"},
		{"election", []uiapi.Member{member("n1", nil), member("n2", silent), member("n3", nil)}, nil, uiapi.Down, "The cluster has " +
			"no leader", "Start n2"},
		{"ill", []uiapi.Member{member("n1", leads), member("n2", ill), member("n3", nil)}, nil, uiapi.Attention, "n2 needs attention", "disk stalled"},
		{"quota", []uiapi.Member{member("n1", leadsWith("quota: 999 of 1000 bytes hold data")), member("n2", silent), member("n3", nil)}, nil,
			uiapi.Down, "Quota reached", "deletes"},
		{"the only disk stalls", []uiapi.Member{member("n1", leadsWith("disk stalled for 3.0 s"))}, nil, uiapi.Down, "Disk stalled", "quorum"},
		{"a disk that the quorum needs stalls", []uiapi.Member{member("n1", leads), member("n2", ill), member("n3", silent)}, nil,
			uiapi.Down, "Disk stalled", "Start n3"},
		{"alone with a problem", []uiapi.Member{member("n1", leadsWith("a certificate expires"))}, nil, uiapi.Attention, "n1 needs attention", "one voter"},
		{"in a drill", []uiapi.Member{member("n1", drilled), member("n2", silent), member("n3", silent)}, nil, uiapi.Down, "Quorum lost",
			"expire automatically"},
		{"beside a cut", []uiapi.Member{member("n1", drilled), member("n2", leads), member("n3", silent)}, nil, uiapi.Attention, "n3 is unreachable",
			"n3 is unreachable. Injected faults may be the cause."},
		{"alarm", []uiapi.Member{member("n1", leads)}, []apply.Alarm{{Member: 1, Type: pb.AlarmType_NOSPACE}}, uiapi.Down,
			"Out of space", hints.Alarm(pb.AlarmType_NOSPACE)},
		{"another alarm", []uiapi.Member{member("n1", leads)}, []apply.Alarm{{Member: 1, Type: pb.AlarmType_CORRUPT}},
			uiapi.Attention, "An alarm is active", hints.Alarm(pb.AlarmType_CORRUPT)},
		{"a leader that has not noticed yet", []uiapi.Member{member("n1", leads), member("n2", silent), member("n3", silent)}, nil,
			uiapi.Down, "Quorum lost", "Start n2 and n3"},
		{"cut off from all but the leader", []uiapi.Member{member("n1", nil), member("n2", silent), member("n3", silent), member("n4", silent), member("n5", leads)}, nil,
			uiapi.Attention, "n2, n3 and n4 are unreachable", "Requests are being served"},
	} {
		cluster := &Cluster{Self: "n1", Alarms: c.alarms}
		for _, m := range c.members {
			m.ID = m.Name
			account := &peerpb.Account{}
			for _, text := range m.Problems {
				account.TypedProblems = append(account.TypedProblems, &peerpb.Problem{Kind: kinds[strings.Fields(text)[0]], Text: text})
			}
			cluster.Members = append(cluster.Members, Member{Member: m, Account: account})
		}
		v := Verdict(cluster)
		said := v.Meaning
		for _, task := range v.Tasks {
			said += " " + task.Who + " " + task.What + " " + task.Do
		}
		if v.State != c.state || !strings.HasPrefix(v.Headline, c.headline) || !strings.Contains(said, c.says) {
			t.Errorf("%s: %s, %q, %q", c.name, v.State, v.Headline, said)
		}
	}
}

// In each outage a healthy quorum exists, but the leader completes no write.
func TestVerdictDuringOutages(t *testing.T) {
	stalled := []*peerpb.Problem{{Kind: peerpb.Problem_DISK_STALL, Text: "disk stalled for 3.0 s"}}
	lags := func(c *Cluster, id uint64) { c.Members[0].Account.Lagging = map[uint64]int64{id: 2} }
	for name, outage := range map[string]func(c *Cluster){
		"the leader's WAL hangs": func(c *Cluster) {
			c.Members[0].Account.TypedProblems = stalled
		},
		"the leader's volume is frozen": func(c *Cluster) {
			c.Members[0].vitals().PendingWrites = map[string]int64{"data directory": 2000}
		},
		"the leader applies nothing": func(c *Cluster) {
			c.Members[0].Account.Obstacle = peerpb.Obstacle_NOT_APPLYING
		},
		"the leader needs a follower whose volume is frozen": func(c *Cluster) {
			lags(c, 2)
			c.Members[1].vitals().PendingWrites = map[string]int64{"data directory": 2000}
		},
		"the reporting member is too full to apply its alarm": func(c *Cluster) {
			c.Self, c.Members[0].Account.NoSpace = "n2", true
		},
		"a new leader has heard from no follower": func(c *Cluster) {
			c.Members[0].Account.Lagging = map[uint64]int64{1: 0, 2: 0}
		},
	} {
		c := healthy()
		outage(c)
		v := Verdict(c)
		if strings.Contains(v.Meaning, "being served") || !v.Delayed && v.State != uiapi.Down {
			t.Errorf("%s: %+v", name, v)
		}
	}
	c := healthy()
	lags(c, 2)
	if v := Verdict(c); !strings.Contains(v.Meaning, "being served") || v.Delayed {
		t.Errorf("one follower lags: %+v", v)
	}
}

// n1's disk hangs, and n1 does not reach n3.
func TestVerdictOfMemberWithHungDisk(t *testing.T) {
	c := healthy()
	n1, n2, n3 := &c.Members[0], &c.Members[1], &c.Members[2]
	n1.Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_DISK_STALL, Text: "disk stalled for 9.0 s"}}
	n1.Account.Obstacle, n2.Account.Obstacle = peerpb.Obstacle_DISK_STALLED, peerpb.Obstacle_NOT_COMMITTING
	n3.Answers, n3.Account = false, nil
	if v := Verdict(c); v.State != uiapi.Down || !strings.HasPrefix(v.Headline, "Disk stalled") {
		t.Errorf("while n1 leads: %+v", v)
	}
	n1.Leads, n2.Leads = false, true
	n2.Account.Obstacle, n2.Account.Lagging = peerpb.Obstacle_NONE, map[uint64]int64{n1.RaftID: 5}
	if v := Verdict(c); v.State != uiapi.Attention || v.Delayed {
		t.Errorf("after n2 has taken over: %+v", v)
	}
}
