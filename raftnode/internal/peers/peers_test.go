package peers

import (
	"slices"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode/internal/steady"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const tick = 100 * time.Millisecond

// leader is the table of member 1. All its followers have stored the same entries.
type leader struct {
	*Table
	now    time.Duration
	stored uint64
}

func newLeader() *leader {
	l := &leader{now: time.Minute, stored: 10}
	l.Table = New(1, 10*tick, func() steady.Time { return steady.Time(l.now) }, func(uint64) uint64 { return l.stored })
	return l
}

func (l *leader) receive(from uint64, kind raftpb.MessageType, m *peerpb.Message) {
	m.From, m.Body = from, &peerpb.Message_Raft{Raft: &raftpb.Message{Type: &kind}}
	if l.Received(l.now, m); kind == raftpb.MsgHeartbeatResp {
		l.Heartbeat(m)
	}
}

func TestFollowerFallsBehind(t *testing.T) {
	type verdict struct{ keepsUp, leftBehind, stuck bool }
	for name, tc := range map[string]struct {
		ticks           int
		commits, stores uint64 // entries per tick
		silent, booted  bool
		want            verdict
	}{
		"idle":              {ticks: 80, want: verdict{keepsUp: true}},
		"current":           {ticks: 80, commits: 5, stores: 5, want: verdict{keepsUp: true}},
		"stalled for 0.9 s": {ticks: 9, commits: 5, want: verdict{keepsUp: true}},
		"stalled for 2.5 s": {ticks: 25, commits: 5, want: verdict{leftBehind: true}},
		"stalled for 8 s":   {ticks: 80, commits: 5, want: verdict{leftBehind: true, stuck: true}},
		"slow":              {ticks: 80, commits: 5, stores: 1, want: verdict{leftBehind: true}},
		"slow after a boot": {ticks: 80, commits: 5, stores: 1, booted: true},
		"silent for 1.5 s":  {ticks: 15, silent: true},
		"silent for 2.5 s":  {ticks: 25, silent: true, want: verdict{leftBehind: true}},
	} {
		l := newLeader()
		if tc.booted {
			l.Booted(l.now, 2)
		}
		commit := l.stored
		for i := range tc.ticks {
			if i == 0 || !tc.silent {
				l.receive(2, raftpb.MsgHeartbeatResp, &peerpb.Message{})
			}
			l.Lead(2, commit, commit)
			l.Track(2, commit, 70*tick)
			l.now, l.stored, commit = l.now+tick, l.stored+tc.stores, commit+tc.commits
		}
		if got := (verdict{l.KeepsUp(2), l.LeftBehind(2), l.Stuck(2)}); got != tc.want {
			t.Errorf("%s: got %+v, want %+v", name, got, tc.want)
		}
	}
}

func TestEvidence(t *testing.T) {
	type condition = peerpb.Condition
	const age = 4 * time.Second
	l := newLeader()
	wal, flush, applies := l.StoresFaster(age, 9), l.FlushesFaster(age), l.AppliesFaster(age, 9)
	says := func(c *condition) *peerpb.Message { return &peerpb.Message{Condition: c} }
	for name, tc := range map[string]struct {
		evidence         Evidence
		response         *peerpb.Message
		better, supports bool
	}{
		"fast WAL":              {wal, says(&condition{WalMs: 1000}), true, true},
		"slow WAL":              {wal, says(&condition{WalMs: 1001}), true, false},
		"nothing stored":        {l.StoresFaster(age, 10), says(&condition{}), false, true},
		"recent flush":          {flush, says(&condition{SinceFlushMs: 1000}), true, true},
		"no recent flush":       {flush, says(&condition{SinceFlushMs: 3000}), false, true},
		"slow flush":            {flush, says(&condition{FlushMs: 2000}), true, false},
		"no condition yet":      {flush, says(nil), false, true},
		"fast apply":            {applies, says(&condition{Applied: 10}), true, true},
		"slow apply":            {applies, says(&condition{Applied: 10, ApplyMs: 2000}), false, true},
		"nothing applied":       {applies, says(&condition{Applied: 9}), false, true},
		"space":                 {l.HasSpace, says(&condition{CanLead: true}), true, true},
		"space, but unfit":      {l.HasSpace, says(&condition{}), false, true},
		"low space":             {l.HasSpace, &peerpb.Message{LowOnSpace: true}, true, false},
		"late forwarded writes": {l.CannotForward, says(&condition{ForwardsLate: true}), true, true},
		"forwarding works":      {l.CannotForward, says(&condition{}), true, false},
	} {
		l.receive(2, raftpb.MsgHeartbeatResp, tc.response)
		if better, supports := tc.evidence(2); better != tc.better || supports != tc.supports {
			t.Errorf("%s: better %t, supports %t; want %t, %t", name, better, supports, tc.better, tc.supports)
		}
	}
}

func TestElectable(t *testing.T) {
	cut := func(l *leader) { l.Pinged(l.now, 2, tick, &peerpb.Report{Links: []uint64{1, 2, 3, 5}}) }
	for name, tc := range map[string]struct {
		fault func(*leader)
		want  []uint64
	}{
		"no fault":         {func(*leader) {}, []uint64{2, 3}},
		"supporter exited": {func(l *leader) { l.Exited(4) }, nil},
		"stale responses":  {func(l *leader) { l.now += 10 * tick }, nil},
		"broken link":      {cut, []uint64{3}},
		"restored link": {func(l *leader) {
			l.Pinged(l.now, 2, tick, &peerpb.Report{Links: []uint64{1, 2, 3, 5}, RoundTripsNs: map[uint64]int64{4: 1}})
			l.Pinged(l.now, 4, tick, &peerpb.Report{Links: []uint64{1, 3, 4, 5}, RoundTripsNs: map[uint64]int64{2: 1}})
		}, []uint64{2, 3}},
		"link after a boot": {func(l *leader) { cut(l); l.Booted(l.now, 4) }, []uint64{2, 3}},
	} {
		l, voters := newLeader(), apply.Voters{1, 2, 3, 4, 5}
		for _, id := range voters[1:] {
			l.receive(id, raftpb.MsgHeartbeatResp, &peerpb.Message{})
		}
		tc.fault(l)
		got := l.Electable(l.now, voters, func(id uint64) (better, supports bool) { return id != 4, id != 5 })
		if !slices.Equal(got, tc.want) {
			t.Errorf("%s: got %v, want %v", name, got, tc.want)
		}
	}
}

func TestReplaceable(t *testing.T) {
	busy := &peerpb.Message{Busy: true}
	slow := &peerpb.Message{Condition: &peerpb.Condition{WalMs: 1000}}
	for name, tc := range map[string]struct {
		ticks               int             // for which member 3 is as described
		response            *peerpb.Message // nil if it sends none
		repairs             bool
		links               []uint64 // of member 2; nil without a report
		possible, confirmed bool
	}{
		"idle":                  {ticks: 50, response: &peerpb.Message{}, possible: true, confirmed: true},
		"short write":           {ticks: 4, response: busy, possible: true, confirmed: true},
		"long write":            {ticks: 7, response: busy},
		"slow write has ended":  {ticks: 1, response: slow},
		"followers are cut":     {ticks: 50, response: &peerpb.Message{}, links: []uint64{1, 2}},
		"just fallen silent":    {ticks: 20, links: []uint64{1, 2, 3}, possible: true},
		"unheard, but linked":   {ticks: 50, links: []uint64{1, 2, 3}, possible: true, confirmed: true},
		"unheard, no report":    {ticks: 50, possible: true, confirmed: true},
		"down":                  {ticks: 50, links: []uint64{1, 2}},
		"linked, but repairing": {ticks: 50, repairs: true, links: []uint64{1, 2, 3}},
	} {
		l := newLeader()
		l.receive(3, raftpb.MsgHeartbeatResp, &peerpb.Message{})
		for range tc.ticks {
			l.now += tick
			l.receive(2, raftpb.MsgHeartbeatResp, &peerpb.Message{})
			if tc.response != nil {
				l.receive(3, raftpb.MsgHeartbeatResp, tc.response)
				l.Pinged(l.now, 3, tick, &peerpb.Report{Links: []uint64{1, 3}})
			}
			if tc.repairs {
				l.Received(l.now, &peerpb.Message{From: 3, Body: &peerpb.Message_LogFetch{LogFetch: &peerpb.LogFetch{}}})
			}
			if tc.links != nil {
				l.Pinged(l.now, 2, tick, &peerpb.Report{Links: tc.links})
			}
		}
		if possible, confirmed := l.Replaceable(l.now, apply.Voters{1, 2, 3}); possible != tc.possible || confirmed != tc.confirmed {
			t.Errorf("%s: possible %t, confirmed %t", name, possible, confirmed)
		}
	}
}

func TestRepeatedAppend(t *testing.T) {
	busy := func(l *leader, _ *raftpb.Message) { l.receive(2, raftpb.MsgHeartbeatResp, &peerpb.Message{Busy: true}) }
	for name, tc := range map[string]struct {
		between func(*leader, *raftpb.Message)
		sent    bool
		entries int
	}{
		"repeated":     {func(*leader, *raftpb.Message) {}, true, 0},
		"other index":  {func(_ *leader, m *raftpb.Message) { *m.Index++ }, true, 1},
		"other term":   {func(_ *leader, m *raftpb.Message) { *m.Term++ }, true, 1},
		"acknowledged": {func(l *leader, _ *raftpb.Message) { l.receive(2, raftpb.MsgAppResp, &peerpb.Message{}) }, true, 1},
		"restarted":    {func(l *leader, _ *raftpb.Message) { l.Booted(l.now, 2) }, true, 1},
		"busy":         {busy, false, 0},
		"busy, later":  {func(l *leader, m *raftpb.Message) { busy(l, m); l.now += tick }, true, 1},
	} {
		l := newLeader()
		m := &raftpb.Message{To: new(uint64(2)), Term: new(uint64(2)), Index: new(uint64(10)), Entries: []*raftpb.Entry{{}}}
		l.Append(m, tick)
		tc.between(l, m)
		if got := l.Append(m, tick); (got != nil) != tc.sent || len(got.GetEntries()) != tc.entries {
			t.Errorf("%s: got %v, want sent=%t with %d entries", name, got, tc.sent, tc.entries)
		}
	}
}

// Under load, a follower always lacks the entries of one round trip. That must not make it redirect its clients.
func TestDistantFollowerIsNotLeftBehind(t *testing.T) {
	const lagTicks = 25
	for roundTrip, want := range map[time.Duration]bool{tick: true, lagTicks * tick: false} {
		l, leftBehind := newLeader(), false
		for range 80 {
			l.now, l.stored = l.now+tick, l.stored+1
			commit := l.stored + lagTicks
			l.Pinged(l.now, 2, roundTrip, &peerpb.Report{})
			l.receive(2, raftpb.MsgHeartbeatResp, &peerpb.Message{})
			l.Lead(2, commit, commit)
			l.Track(2, commit, 70*tick)
			leftBehind = leftBehind || l.LeftBehind(2)
		}
		if leftBehind != want {
			t.Errorf("with a round trip of %v, the follower was left behind: %t", roundTrip, leftBehind)
		}
	}
}
