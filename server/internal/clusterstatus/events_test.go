package clusterstatus

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// n3 fails twice in quick succession, then n2 fails and the quorum is lost. Each failure is one event that names its observers.
func TestFailedMembersInEvents(t *testing.T) {
	members := []apply.Member{{ID: 1, Name: "n1"}, {ID: 2, Name: "n2"}, {ID: 3, Name: "n3"}, {ID: 4, Name: "never started"}}
	now := time.Unix(1_000_000, 0)
	p := New(Config{}).NewPoller()
	p.reporter.history.observe(now, raftnode.Status{}, &apply.View{Members: members})
	observers := map[uint64]connections{1: {}, 2: {}}
	for id := range observers {
		p.members[id] = &record{account: &peerpb.Account{}}
	}
	run := func(d time.Duration, up ...uint64) {
		for end := now.Add(d); now.Before(end); now = now.Add(observeInterval) {
			for id, l := range observers {
				if a := p.members[id].account; slices.Contains(up, id) {
					a.Events = append(a.Events, l.observe(now, id, members, func(peer uint64) bool { return slices.Contains(up, peer) })...)
				}
			}
		}
	}
	run(time.Second, 1, 2, 3)
	run(reconnectTimeout/2, 1, 2) // a connection is reopened
	run(time.Second, 1, 2, 3)
	run(3*time.Second, 1, 2)
	run(time.Second, 1, 2, 3)
	run(3*time.Second, 1, 2)
	run(time.Minute, 1)

	var got []string
	for _, e := range p.events() {
		got = append(got, e.Text)
	}
	want := []string{
		"n2 became unreachable from n1", "n3 became unreachable from n1 and n2", "n3 is reachable again from n1 and n2",
		"n3 became unreachable from n1 and n2",
	}
	if !slices.Equal(got, want) {
		t.Errorf("%q\nwant %q", got, want)
	}
}

// A member that restarts and finds the existing leader has seen no election.
func TestElectionsInEvents(t *testing.T) {
	p := New(Config{}).NewPoller()
	p.members = map[uint64]*record{
		1: {account: &peerpb.Account{Events: []*peerpb.Event{
			{Time: 1000, Text: firstLeader, Members: []uint64{3}}, {Time: 60_000, Text: newLeader, Members: []uint64{2, 3}},
			{Time: 70_000, Text: "The disk of # stalled", Members: []uint64{1}},
		}}},
		3: {account: &peerpb.Account{Events: []*peerpb.Event{{Time: 120_000, Text: firstLeader, Members: []uint64{2}}}}},
	}
	got := fmt.Sprint(p.events())
	if want := "[{70000 The disk of 1 stalled false} {60000 2 replaced 3 as the leader true} {1000 3 became the leader true}]"; got != want {
		t.Errorf("%s\nwant %s", got, want)
	}
}

// n1 and n2 are cut off from the other three for a minute. The partition and its end are one event each, beside the election.
func TestPartitionInEvents(t *testing.T) {
	p := New(Config{}).NewPoller()
	for id := uint64(1); id <= 5; id++ {
		a := &peerpb.Account{}
		note := func(at int64, text string, members ...uint64) {
			a.Events = append(a.Events, &peerpb.Event{Time: at + int64(id)*100, Text: text, Members: members})
		}
		for peer := uint64(1); peer <= 5; peer++ {
			if (id <= 2) != (peer <= 2) {
				note(3000, peerLost, peer, id)
				note(60_000, peerReturned, peer, id)
			}
		}
		if id <= 2 {
			note(5000, leaderLost, id)
			note(61_000, newLeader, 4, 1)
		} else {
			note(1000, newLeader, 4, 1)
		}
		p.members[id] = &record{account: a}
	}
	var got []string
	for _, e := range p.events() {
		got = append(got, e.Text)
	}
	want := []string{"1 and 2 are reachable again from 3, 4 and 5", "1 and 2 became unreachable from 3, 4 and 5", "4 replaced 1 as the leader"}
	if !slices.Equal(got, want) {
		t.Errorf("%q\nwant %q", got, want)
	}
}
