package ui

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// picture is the cluster as this member sees it, for the page. Times are in milliseconds since 1970, and 0 if there is none.
type picture struct {
	verdict
	Cluster string  `json:"cluster"`
	Self    string  `json:"self"`
	Leader  *leader `json:"leader"` // nil: none
	Members []row   `json:"members"`
	Reads   *rate   `json:"reads"` // nil: not known yet
	Writes  *rate   `json:"writes"`
	Failed  float64 `json:"failed"` // reads and writes per second that return an error
	Events  []event `json:"events"` // the newest first
}

type leader struct {
	Name  string `json:"name"`
	Since int64  `json:"since"`
	Term  uint64 `json:"term"`
}

// row is a member.
type row struct {
	ID       string        `json:"id"`
	Name     string        `json:"name"`
	URL      string        `json:"url"` // of its own page; "" if it has not said where
	Leads    bool          `json:"leads"`
	Votes    bool          `json:"votes"`
	Answers  bool          `json:"answers"`
	Earlier  bool          `json:"earlier"` // its build does not say how it is
	Silent   int64         `json:"silent"`  // since when
	Longer   bool          `json:"longer"`  // or longer
	Ready    bool          `json:"ready"`
	Behind   uint64        `json:"behind"` // entries
	Started  int64         `json:"started"`
	Version  string        `json:"version"`
	File     int64         `json:"file"` // bytes
	Free     uint64        `json:"free"`
	Disk     uint64        `json:"disk"` // 0: unknown
	Ends     []certificate `json:"ends"`
	Problems []string      `json:"problems"`

	heard bool // by the leader, though not by this member
}

type certificate struct {
	Side string `json:"side"`
	What string `json:"what"`
	End  int64  `json:"end"`
	Warn bool   `json:"warn"` // the member warns about it
}

// olderBuildsNotice is how long before the expiry a member warns if it does not send that time.
const olderBuildsNotice = 14 * 24 * time.Hour

// rate is what happens now, through all members.
type rate struct {
	PerSecond float64 `json:"perSecond"`
	Median    float64 `json:"median"` // in ms
	Slow      float64 `json:"slow"`   // what 99 % stay below, in ms
}

type event struct {
	Time int64  `json:"time"`
	Text string `json:"text"`
}

func (s *survey) picture(members []apply.Member, self uint64, now time.Time) picture {
	status := s.member.Status()
	p := picture{Cluster: fmt.Sprintf("%x", status.ClusterID)}
	names := make(map[uint64]string, len(members))
	commit := uint64(0)
	for _, m := range members {
		names[m.ID] = nameOf(m)
		if a := s.answers[m.ID]; !a.gone {
			commit = max(commit, a.account.GetCommit())
		}
	}
	p.Self = names[self]
	led := s.answers[status.Leader]
	for _, m := range members {
		p.Members = append(p.Members, s.row(m, status.Leader, led, now))
	}
	s.commit = commit
	slices.SortFunc(p.Members, func(a, b row) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	if status.Leader != 0 {
		p.Leader = &leader{Name: names[status.Leader], Since: s.leaderSince(status.Leader, status.Term), Term: status.Term}
	}
	p.Reads, p.Writes, p.Failed = s.rates()
	p.Events = s.events()
	var alarms []apply.Alarm
	if v := s.member.View(); v != nil {
		alarms = v.Alarms
	}
	p.verdict = judge(p.Self, p.Members, alarmsOf(alarms, names))
	if p.lost { // a leader notices that a moment later
		p.Leader = nil
		for i := range p.Members {
			p.Members[i].Leads = false
		}
	}
	return p
}

func (s *survey) row(m apply.Member, leads uint64, led *answer, now time.Time) row {
	a := s.answers[m.ID]
	r := row{
		ID: fmt.Sprintf("%x", m.ID), Name: nameOf(m), URL: pageOf(m), Leads: m.ID == leads, Votes: !m.Learner, Answers: !a.gone, Earlier: a.earlier,
	}
	if a.gone {
		r.Silent = a.lost.UnixMilli()
		if led != nil && !led.gone && !led.earlier && leads != m.ID {
			i := slices.IndexFunc(led.account.GetSilent(), func(q *peerpb.Silence) bool { return q.GetMember() == m.ID })
			if i >= 0 {
				r.Silent, r.Longer = led.account.GetSilent()[i].GetSince(), led.account.GetSilent()[i].GetLonger()
			}
			r.heard = i < 0 && now.Sub(a.lost) > leaderNotices && now.UnixMilli()-led.account.GetLeaderSince() > leaderNotices.Milliseconds()
		}
		return r
	}
	t := a.account
	r.Ready, r.Started, r.Version, r.File, r.Free, r.Disk = t.GetReady(), t.GetStarted(), t.GetVersion(), t.GetFileBytes(), t.GetDiskFree(), t.GetDiskSize()
	// Members are not asked at one moment. So a member is behind if it lacks what another had a round ago.
	r.Behind = s.commit - min(s.commit, t.GetApplied())
	r.Problems = t.GetProblems()
	for _, c := range t.GetCertificates() {
		warnFrom := cmp.Or(c.GetWarnFrom(), c.GetEnd()-olderBuildsNotice.Milliseconds())
		r.Ends = append(r.Ends, certificate{c.GetSide(), c.GetWhat(), c.GetEnd(), now.UnixMilli() > warnFrom})
	}
	return r
}

// leaderNotices is how long a leader takes at most until it names a silent member.
const leaderNotices = 15 * time.Second

// leaderSince asks whoever has known the leader for longest.
func (s *survey) leaderSince(id, term uint64) (first int64) {
	for _, a := range s.answers {
		t := a.account
		if since := t.GetLeaderSince(); t.GetLeader() == id && t.GetTerm() == term && since != 0 && (first == 0 || since < first) {
			first = since
		}
	}
	return first
}

// pageOf is where a member shows its own page. What a member says of itself is not to be trusted: only web addresses pass.
func pageOf(m apply.Member) string {
	for _, raw := range m.ClientURLs {
		if u, err := url.Parse(raw); err == nil && (u.Scheme == "http" || u.Scheme == "https") && u.Host != "" {
			return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: Path}).String()
		}
	}
	return ""
}

func (s *survey) rates() (reads, writes *rate, failedPerSecond float64) {
	var r, w Counts
	var readsPerSecond, writesPerSecond float64
	known := false
	for _, a := range s.answers {
		if len(a.loads) < 2 || a.gone {
			continue
		}
		known = true
		first, last := a.loads[0], a.loads[len(a.loads)-1]
		d, seconds := difference(last.load, first.load), last.at.Sub(first.at).Seconds()
		r, w = add(r, d.Reads), add(w, d.Writes)
		readsPerSecond += float64(total(d.Reads)) / seconds
		writesPerSecond += float64(total(d.Writes)) / seconds
		failedPerSecond += float64(d.Failed) / seconds
	}
	if !known {
		return nil, nil, 0
	}
	return newRate(r, readsPerSecond), newRate(w, writesPerSecond), brief(failedPerSecond)
}

func newRate(c Counts, perSecond float64) *rate {
	return &rate{PerSecond: brief(perSecond), Median: brief(quantile(c, 0.5)), Slow: brief(quantile(c, 0.99))}
}

// brief keeps three digits, so that what looks the same is the same.
func brief(x float64) float64 {
	if x == 0 {
		return 0
	}
	scale := math.Pow(10, 2-math.Floor(math.Log10(x)))
	return math.Round(x*scale) / scale
}

// pastHour has one place for each slot: the first is the oldest.
type pastHour struct {
	Start  int64     `json:"start"`
	Step   int64     `json:"step"`
	Reads  []float64 `json:"reads"` // per second
	Writes []float64 `json:"writes"`
	Slow   []float64 `json:"slow"` // what 99 % of both stay below, in ms; 0: there were none
}

func (s *survey) lastHour(now time.Time) pastHour {
	first := slotOf(now) - hourSlots
	h := pastHour{
		Start: first * slotLength.Milliseconds(), Step: slotLength.Milliseconds(),
		Reads: make([]float64, hourSlots), Writes: make([]float64, hourSlots), Slow: make([]float64, hourSlots),
	}
	all := make([]Counts, hourSlots)
	for _, a := range s.answers {
		for _, l := range a.hour {
			if i := l.GetSlot() - first; i >= 0 && i < hourSlots {
				h.Reads[i] += float64(total(l.GetReads())) / slotLength.Seconds()
				h.Writes[i] += float64(total(l.GetWrites())) / slotLength.Seconds()
				all[i] = add(add(all[i], l.GetReads()), l.GetWrites())
			}
		}
	}
	for i := range all {
		h.Reads[i], h.Writes[i], h.Slow[i] = brief(h.Reads[i]), brief(h.Writes[i]), brief(quantile(all[i], 0.99))
	}
	return h
}

// sameEvent is within which time two members tell of one event.
const sameEvent = 20 * time.Second

// events puts together what the members have noted. Elections and alarms are noted by all of them.
func (s *survey) events() []event {
	var all []event
	for _, a := range s.answers {
		for _, e := range a.account.GetEvents() {
			all = append(all, event{e.GetTime(), s.chronicle.tell(e)})
		}
	}
	slices.SortFunc(all, func(a, b event) int { return cmp.Or(cmp.Compare(a.Time, b.Time), cmp.Compare(a.Text, b.Text)) })
	told := make(map[string]int64)
	all = slices.DeleteFunc(all, func(e event) bool {
		before, known := told[e.Text]
		if known && e.Time-before < sameEvent.Milliseconds() {
			return true
		}
		told[e.Text] = e.Time
		return false
	})
	slices.Reverse(all)
	return all[:min(len(all), mostEvents)]
}
