package ui

import (
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

func TestVerdict(t *testing.T) {
	member := func(name string, change func(*row)) row {
		r := row{Name: name, Votes: true, Answers: true}
		if change != nil {
			change(&r)
		}
		return r
	}
	silent := func(r *row) { r.Answers = false }
	ill := func(r *row) { r.Problems = []string{"disk stalled for 3.0 s"} }
	drilled := func(r *row) {
		r.Problems = []string{"drill: messages from and to all peers cut, until 2026-03-04T05:06:07Z"}
	}
	leads := func(r *row) { r.Leads = true }
	leadsWith := func(problem string) func(*row) {
		return func(r *row) { r.Leads, r.Problems = true, []string{problem} }
	}
	for _, c := range []struct {
		name     string
		members  []row
		alarms   []alarm
		state    state
		headline string
		says     string // in what it means and what to do
	}{
		{"well", []row{member("n1", leads), member("n2", nil), member("n3", nil)}, nil, well, "All is well", "One may fail"},
		{"five", []row{member("n1", leads), member("n2", nil), member("n3", nil), member("n4", nil), member("n5", nil)}, nil,
			well, "All is well", "2 may fail"},
		{"alone", []row{member("n1", leads)}, nil, well, "All is well", "one member"},
		{"one silent", []row{member("n1", leads), member("n2", silent), member("n3", nil)}, nil,
			attention, "n2 does not answer", "Start n2"},
		{"a learner silent", []row{member("n1", leads), member("n2", nil), member("n3", nil), member("n4", func(r *row) { r.Answers, r.Votes = false, false })}, nil,
			attention, "n4 does not answer", "One may fail"},
		{"cut off from one", []row{member("n1", leads), member("n2", func(r *row) { r.Answers, r.heard = false, true }), member("n3", nil)}, nil,
			attention, "n2 does not answer", "look at the network between"},
		{"no majority", []row{member("n1", nil), member("n2", silent), member("n3", silent)}, nil,
			down, "No majority: n2 and n3 do not answer", "quorumctl recover"},
		{"election", []row{member("n1", nil), member("n2", silent), member("n3", nil)}, nil, down, "There is no leader at the moment", "Start n2"},
		{"ill", []row{member("n1", leads), member("n2", ill), member("n3", nil)}, nil, attention, "n2 needs attention", "disk stalled"},
		{"quota", []row{member("n1", leadsWith("quota: 999 of 1000 bytes hold data")), member("n2", silent), member("n3", nil)}, nil,
			down, "Quota reached", "deletes"},
		{"the only disk stalls", []row{member("n1", leadsWith("disk stalled for 3.0 s"))}, nil, down, "Disk stalled", "quorum"},
		{"a disk that the quorum needs stalls", []row{member("n1", leads), member("n2", ill), member("n3", silent)}, nil,
			down, "Disk stalled", "Start n3"},
		{"alone with a problem", []row{member("n1", leadsWith("a certificate expires"))}, nil, attention, "n1 needs attention", "one voter"},
		{"in a drill", []row{member("n1", drilled), member("n2", silent), member("n3", silent)}, nil, down, "No majority", "end by themselves"},
		{"alarm", []row{member("n1", leads)}, alarmsOf([]apply.Alarm{{Member: 1, Type: pb.AlarmType_NOSPACE}}, nil), down, "There is no space", "free some"},
		{"another alarm", []row{member("n1", leads)}, alarmsOf([]apply.Alarm{{Member: 1, Type: pb.AlarmType_CORRUPT}}, nil),
			attention, "An alarm is raised", "compare them"},
		{"a leader that has not noticed yet", []row{member("n1", leads), member("n2", silent), member("n3", silent)}, nil,
			down, "No majority", "Start n2 and n3"},
		{"cut off from all but the leader", []row{member("n1", nil), member("n2", silent), member("n3", silent), member("n4", silent), member("n5", leads)}, nil,
			attention, "n2, n3 and n4 do not answer", "Clients are served"},
	} {
		v := judge("n1", c.members, c.alarms)
		said := v.Meaning
		for _, task := range v.Tasks {
			said += " " + task.Who + " " + task.What + " " + task.Do
		}
		if v.State != c.state || !strings.HasPrefix(v.Headline, c.headline) || !strings.Contains(said, c.says) {
			t.Errorf("%s: %s, %q, %q", c.name, v.State, v.Headline, said)
		}
	}
}
