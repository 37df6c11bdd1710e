package clusterstatus

import (
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestHistory(t *testing.T) {
	h := newHistory()
	now := time.Unix(1_000_000, 0)
	s := raftnode.Status{MemberID: 1}
	v := &apply.View{Members: []apply.Member{{ID: 1, PeerURLs: []string{"http://a:2380"}}, {ID: 2, Name: "n2"}}}
	observe := func(change func()) {
		change()
		now = now.Add(time.Second)
		h.observe(now, s, v)
	}
	see := func(change func(*apply.View)) {
		next := *v
		change(&next)
		v = &next
	}
	observe(func() { s.Leader, s.Term = 1, 2 })
	observe(func() {
		see(func(v *apply.View) { v.Members = []apply.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}} })
	})
	observe(func() { s.Leader = 0 }) // an election is no news until it is over
	observe(func() { s.Leader, s.Term = 2, 3 })
	observe(func() { s.Repairs++ })
	observe(func() { see(func(v *apply.View) { v.Alarms = []apply.Alarm{{Member: 2, Type: pb.AlarmType_NOSPACE}} }) })
	observe(func() { see(func(v *apply.View) { v.Alarms, v.Members = nil, v.Members[:1] }) })
	observe(func() { s.Leader = 0 })
	for range 5 {
		observe(func() {})
	}
	observe(func() { s.Leader, s.Term = 2, 4 })
	observe(func() { s.Leader = 0 })
	observe(func() { s.Leader = 2 })

	var got []string
	for _, e := range h.events {
		got = append(got, h.format(e))
	}
	want := []string{
		"n1 became the leader", "n2 replaced n1 as the leader", "n1 repaired a corrupt file", "Alarm NOSPACE of n2",
		"n2 was removed from the cluster", "Alarm NOSPACE of n2 was cleared", "n1 has no leader", "n2 was elected again",
		"n1 reconnected to the leader",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q\nwant %q", got, want)
	}
	// Events of another member may say anything.
	if got := h.format(&peerpb.Event{Text: "# and # and #", Members: []uint64{1, 7}}); got != "n1 and 7 and " {
		t.Errorf("%q", got)
	}
}

// The last hour has what was counted in each slot, and ends after an hour.
func TestHour(t *testing.T) {
	h := newHistory()
	now := time.Unix(1_000_000, 0).Truncate(slotLength)
	for _, writes := range []uint64{10, 15, 15, 18} {
		h.count(now, &peerpb.Load{Writes: Counts{writes}, Reads: Counts{0}})
		now = now.Add(slotLength)
	}
	a := h.complete(&peerpb.Account{}, true)
	if len(a.GetHour()) != 2 || a.GetHour()[0].GetWrites()[0] != 5 || a.GetHour()[1].GetWrites()[0] != 3 {
		t.Errorf("%v", a.GetHour())
	}
	h.count(now.Add(time.Hour), &peerpb.Load{Writes: Counts{18}, Reads: Counts{0}})
	if a := h.complete(&peerpb.Account{}, true); len(a.GetHour()) != 0 {
		t.Errorf("after an hour: %v", a.GetHour())
	}
}
