package diagnosis

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const mb = 1_000_000

func latency(median time.Duration) *peerpb.Latency {
	return &peerpb.Latency{Samples: 600, MedianNs: int64(median), P90Ns: int64(2 * median)}
}

// healthy returns three members with 100 MB of data and a quota of 1,000 MB. n1 is the leader.
func healthy() *Cluster {
	c := &Cluster{Self: "n1", Now: time.UnixMilli(0).Add(24 * time.Hour), Privileged: true, Largest: func() *diagrpc.Entry {
		return &diagrpc.Entry{Name: []byte("/secret\x1b/"), Size: diagrpc.Size{Keys: 7, LiveBytes: 600 * mb}}
	}}
	for id := range uint64(3) {
		c.Members = append(c.Members, Member{
			RaftID: id,
			Member: uiapi.Member{ID: fmt.Sprint("a", id), Name: fmt.Sprint("n", id+1), Votes: true, Answers: true, Leads: id == 0, Version: "v1"},
			Account: &peerpb.Account{Quota: 1000 * mb, QuotaUsed: 100 * mb, Revision: 42, Time: 60_000, Vitals: &peerpb.Vitals{
				WalSync: latency(time.Millisecond), RoundTrips: map[uint64]*peerpb.Latency{}, Settings: map[string]string{"heartbeat-interval": "100ms"},
			}},
		})
		v := c.Members[id].vitals()
		v.LastPings = map[uint64]int64{}
		for peer := range uint64(4) { // some tests add a member
			v.RoundTrips[peer], v.LastPings[peer] = latency(time.Millisecond), 59_000
		}
	}
	return c
}

func TestRules(t *testing.T) {
	type change = func(c *Cluster)
	each := func(f func(m *Member)) change {
		return func(c *Cluster) {
			for i := range c.Members {
				f(&c.Members[i])
			}
		}
	}
	on := func(i int, f func(m *Member)) change { return func(c *Cluster) { f(&c.Members[i]) } }
	sync := func(d time.Duration) func(*Member) { return func(m *Member) { m.vitals().WalSync = latency(d) } }
	ping := func(from int, to uint64) change {
		return on(from, func(m *Member) { m.vitals().RoundTrips[to] = latency(150 * time.Millisecond) })
	}
	holds := func(current, history int64) change {
		return each(func(m *Member) { m.Account.QuotaUsed, m.vitals().HistoryBytes = (current+history)*mb, history*mb })
	}
	compacted := func(ago time.Duration) change {
		return each(func(m *Member) {
			m.vitals().CompactRevision, m.vitals().LastCompaction = 5, (24*time.Hour - ago).Milliseconds()
		})
	}
	lists := func(reads, megabytes int64) change {
		return each(func(m *Member) {
			m.vitals().Readers = []*peerpb.Reader{{
				Address: fmt.Append(nil, "192.0.2.1:", m.RaftID), User: []byte("secret\n"), Key: []byte("/secret/"), RangeEnd: []byte("/secret0"),
				Reads: reads, WorkBytes: megabytes * mb,
			}}
		})
	}
	blocked := func(o peerpb.Obstacle) func(*Member) { return func(m *Member) { m.Account.Obstacle = o } }
	won := func(n int64) change { return each(func(m *Member) { m.vitals().ElectionsWon = n }) }
	restarted := func(n int64) change { return each(func(m *Member) { m.vitals().Restarts = map[uint64]int64{1: n} }) }
	interrupted := func(from int, to uint64, n int64) change {
		return on(from, func(m *Member) { m.vitals().Interruptions = map[uint64]int64{to: n} })
	}
	// After a minute, a member last got a response from another at this time.
	pinged := func(from int, to uint64, at int64) change {
		return on(from, func(m *Member) { m.vitals().LastPings[to] = at })
	}
	hung := func(m *Member) { m.vitals().PendingWrites = map[string]int64{"data directory": 2000} }
	directory := func(kind peerpb.Problem_Kind) func(*Member) {
		return func(m *Member) {
			hung(m)
			m.Account.TypedProblems = []*peerpb.Problem{{Kind: kind, Text: "any text"}}
		}
	}
	firewalled := on(1, func(m *Member) {
		m.vitals().PendingPings, m.vitals().PendingDials = map[uint64]int64{2: 2000}, map[uint64]int64{2: 2000}
	})
	silent := on(0, func(m *Member) { m.Account.Silent = []*peerpb.Silence{{Member: 2, Since: 40_000}} })
	reworded := on(1, func(m *Member) {
		m.Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_SPLIT_CLUSTER, Text: "any text"}}
	})
	refusesOld := on(0, func(m *Member) {
		m.Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_OLD_PEER, Text: "any text"}}
	})
	lowOnSpace := on(1, func(m *Member) {
		m.Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_LOW_SPACE, Text: "disk is nearly full"}}
	})
	down := func(m *Member) { m.Answers, m.Account, m.Version, m.Address = false, nil, "", "http://"+m.Name }
	full := each(func(m *Member) {
		m.Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_QUOTA, Text: "quota: full"}}
	})
	retention := on(0, func(m *Member) { m.vitals().AutoCompaction = true })
	expiring := on(1, func(m *Member) {
		m.Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_EXPIRY, Text: "x expires"}}
	})

	for name, c := range map[string]struct {
		changes []change
		rules   string // with ! if critical
		says    string
	}{
		"healthy":                {},
		"a slow follower":        {[]change{on(2, sync(30*time.Millisecond))}, "slow-disk", "n3 has a slow disk: the median WAL sync takes 30 ms, compared with 1 ms"},
		"a slow leader":          {[]change{on(0, sync(30*time.Millisecond))}, "slow-disk", "move-leader a2"},
		"equally busy disks":     {changes: []change{each(sync(40 * time.Millisecond)), on(1, sync(90*time.Millisecond))}},
		"a slower fast disk":     {changes: []change{on(1, sync(15*time.Millisecond))}},
		"all disks slow":         {[]change{each(sync(time.Second))}, "slow-disk slow-disk slow-disk", "1000 ms"},
		"few slow syncs":         {changes: []change{on(1, sync(time.Second)), on(1, func(m *Member) { m.vitals().WalSync.Samples = 3 })}},
		"a throttled disk":       {[]change{on(1, func(m *Member) { m.vitals().WalSync.P90Ns = 4e8 })}, "slow-disk", "one in ten takes 400 ms"},
		"a slow link":            {[]change{ping(0, 2), ping(2, 0)}, "slow-link", "between n1 and n3"},
		"one member's pings":     {changes: []change{ping(0, 1), ping(0, 2)}},
		"an expected delay":      {changes: []change{ping(0, 2), ping(2, 0), each(func(m *Member) { m.vitals().Settings["heartbeat-interval"] = "200ms" })}},
		"a runaway prefix":       {[]change{holds(800, 50)}, "quota", `the largest prefix is "/secret\x1b/" with 600 MB`},
		"a full store":           {[]change{holds(990, 0), full}, "quota!", "99% of its quota"},
		"a large store":          {changes: []change{holds(500, 290)}},
		"no compaction":          {[]change{holds(10, 300)}, "compaction", "`quorumctl compaction 42` to free 300 MB"},
		"no quota":               {[]change{holds(10, 600), each(func(m *Member) { m.Account.Quota = 0 })}, "compaction", "holds 610 MB"},
		"little history":         {changes: []change{holds(10, 200)}},
		"a client compacts":      {changes: []change{holds(10, 300), compacted(10 * time.Minute)}},
		"compaction stopped":     {[]change{holds(10, 300), compacted(2 * time.Hour)}, "compaction", "compaction is off"},
		"the leader compacts":    {changes: []change{holds(10, 300), retention}},
		"a long retention":       {[]change{holds(10, 900), retention}, "compaction", "shorten --auto-compaction-retention"},
		"a list in a loop":       {[]change{lists(2, 200)}, "heavy-client", `(user "secret\n") repeatedly lists the prefix /secret/: 6 expensive reads scanned 600 MB`},
		"lists at a start":       {changes: []change{holds(700, 0), lists(100, 700)}},
		"lists of a small store": {changes: []change{holds(1, 0), lists(100, 100)}},
		"a certificate":          {[]change{expiring}, "certificate", "n2 x expires"},
		"a setting":              {[]change{on(1, func(m *Member) { m.vitals().Settings["heartbeat-interval"] = "1s" })}, "settings", "100ms on n1 and n3; 1s on n2"},
		"a version":              {[]change{on(1, func(m *Member) { m.Version = "v2" })}, "versions", "v1 on n1 and n3; v2 on n2"},
		"an old peer":            {[]change{refusesOld, on(2, down)}, "member-down! old-release!", "unreachable. Members that run a release before 0.4.0"},
		"two voters":             {[]change{on(2, func(m *Member) { m.Votes = false })}, "two-voters", "third voter"},
		"an observer down": {[]change{func(c *Cluster) {
			c.Members = append(c.Members, Member{RaftID: 3, Observer: true, Member: uiapi.Member{Name: "dr1"}})
		}}, "member-down", "failed over to dr1: removing an observer also removes the fence"},
		"a member down": {[]change{on(1, down)}, "member-down!", "Start n2 (http://n2)"},
		"quorum lost":   {[]change{on(1, down), on(2, down)}, "quorum-lost!", "may still be serving"},
		"no leader":     {[]change{on(0, func(m *Member) { m.Leads = false })}, "no-leader!", "majority"},

		"a stuck follower":         {[]change{on(2, blocked(peerpb.Obstacle_NOT_REPLICATING))}, "member-behind!", "between n1 and n3"},
		"lost forwarded writes":    {[]change{on(2, blocked(peerpb.Obstacle_NOT_FORWARDING))}, "member-behind!", "from n3 to n1"},
		"a lagging follower":       {[]change{on(0, func(m *Member) { m.Account.Lagging = map[uint64]int64{2: 30} })}, "member-behind!", "for 30s"},
		"a stuck leader":           {[]change{each(blocked(peerpb.Obstacle_NOT_COMMITTING))}, "no-commits!", "n1 is the leader"},
		"a link between followers": {[]change{pinged(1, 2, 0), pinged(2, 1, 0)}, "partition!", "n3 has a broken link to n2"},
		"one direction":            {[]change{pinged(1, 2, 40_000)}, "partition!", "link to n2. n2 cannot connect to n3. Both"},
		"a link to the leader":     {[]change{silent, on(2, down)}, "partition!", "n3 has a broken link to the leader n1"},
		"a better leader":          {[]change{pinged(1, 0, 40_000)}, "partition!", "move-leader a2"},
		"a link to this follower": {
			[]change{pinged(0, 2, 0), on(2, down), each(func(m *Member) { m.Leads = m.Name == "n2" })}, "partition!", "n1 cannot connect to n3",
		},
		"no link at all":          {[]change{pinged(0, 2, 0), pinged(1, 2, 0), silent, on(2, down)}, "member-down!", "Start n3"},
		"an MTU black hole":       {[]change{on(1, func(m *Member) { m.vitals().PendingPings = map[uint64]int64{2: 2000} })}, "slow-link", "MTU"},
		"a stateful firewall":     {[]change{firewalled}, "partition!", "n2 cannot open a new connection to n3"},
		"a dial to a dead member": {[]change{firewalled, on(2, down)}, "member-down!", "Start n3"},
		"a deleted directory":     {[]change{on(1, directory(peerpb.Problem_FILES_LOST))}, "data-directory!", "snapshot save"},
		"an unwritable directory": {[]change{on(1, directory(peerpb.Problem_UNWRITABLE))}, "data-directory!", "permissions"},
		"a hung volume":           {[]change{on(1, hung)}, "disk-stall!", "volume of its data directory"},
		"the leader's volume":     {[]change{on(0, hung)}, "disk-stall!", "move-leader a1"},
		"a shared client URL":     {[]change{each(func(m *Member) { m.Address = "http://0.0.0.0:2379" })}, "client-url", "n1, n2 and n3 advertise"},
		"many leases":             {[]change{holds(900, 0), each(func(m *Member) { m.vitals().LeaseBytes = 800 * mb })}, "quota", "Leases take 800 MB"},
		"crashing leaders":        {[]change{each(func(m *Member) { m.vitals().ElectionsKnown = 7 })}, "elections", "7 leader elections"},
		"isolated events":         {changes: []change{won(1), restarted(2)}},
		"repeated elections":      {[]change{won(2)}, "elections", "6 leader elections"},
		"an unstable link":        {[]change{interrupted(0, 2, 4), interrupted(2, 0, 3)}, "unstable-link", "n1 and n3 was interrupted 3 times"},
		"few interruptions":       {changes: []change{interrupted(0, 2, 4), interrupted(2, 0, 2)}},
		"a follower's full disk":  {[]change{lowOnSpace}, "disk-low", "n2 disk is nearly full"},
		"a crash loop":            {[]change{restarted(6)}, "restarts", "n2 has restarted 6 times"},
		"a wrong clock":           {[]change{on(1, func(m *Member) { m.ClockSkew = time.Minute })}, "clock", "n1 and n2 differ by 1m0s"},
		"a typed problem":         {[]change{reworded}, "split-cluster!", "any text"},
		"urgent first": {
			[]change{full, expiring, on(2, sync(time.Second)), lists(9, 9000), holds(990, 0)},
			"quota! certificate heavy-client slow-disk", "",
		},
	} {
		cluster := healthy()
		for _, change := range c.changes {
			change(cluster)
		}
		var rules []string
		said := ""
		for _, f := range Findings(cluster) {
			rules = append(rules, f.Rule+map[bool]string{true: "!"}[f.Severity == diagrpc.Critical])
			said += fmt.Sprintln(f.Member, f.Problem, f.Next)
			if f.Next == "" || manual[f.Rule] == "" {
				t.Errorf("%s: no next step or no link in %+v", name, f)
			}
		}
		if strings.Join(rules, " ") != c.rules || !strings.Contains(said, c.says) {
			t.Errorf("%s: got %q, want %q with %q:\n%s", name, rules, c.rules, c.says, said)
		}

		cluster.Privileged = false
		v := Verdict(cluster)
		if len(v.Tasks) != len(rules) || (v.State == uiapi.Well) != (len(rules) == 0) {
			t.Errorf("%s: the verdict disagrees with the findings %q: %+v", name, rules, v)
		}
		if text := fmt.Sprint(v); strings.Contains(text, "secret") || strings.Contains(text, "192.0.2.1") {
			t.Errorf("%s: the verdict, which every user sees, names a key or a client: %s", name, text)
		}
	}
}

// Every link leads to a heading, and the manual lists every rule.
func TestManual(t *testing.T) {
	read := func(page string) string {
		text, err := os.ReadFile("../../../docs/" + page)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	punctuation := regexp.MustCompile(`[^a-z0-9 _-]`)
	for rule, link := range manual {
		page, anchor, _ := strings.Cut(link, "#")
		found := false
		for _, heading := range regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(read(page), -1) {
			found = found || strings.ReplaceAll(punctuation.ReplaceAllString(strings.ToLower(heading[1]), ""), " ", "-") == anchor
		}
		if !found {
			t.Errorf("rule %s links to %s, which is not a heading", rule, link)
		}
		if !strings.Contains(read("doctor.md"), "`"+rule+"`") {
			t.Errorf("docs/doctor.md does not list the rule %s", rule)
		}
	}
}

// If another voter fails, the member with the full disk raises NOSPACE.
func TestMemberWithoutSpaceAddsNoFailureTolerance(t *testing.T) {
	c := healthy()
	c.Members[1].Account.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_LOW_SPACE, Text: "disk is nearly full"}}
	if v := Verdict(c); v.Headline != "n2 needs attention" || !strings.Contains(v.Meaning, "If another voter fails") {
		t.Errorf("%s: %s", v.Headline, v.Meaning)
	}
}

func TestLeaderMayNotStopWithoutEvidence(t *testing.T) {
	for reason, change := range map[string]func(*peerpb.Account){
		"link from n2 to n3":      func(a *peerpb.Account) { a.Vitals.PendingPings = map[uint64]int64{2: 100} },
		"n3 is not known to work": func(a *peerpb.Account) { a.Vitals.LastPings[2] = 55_000 },
		"n2 cannot connect to n3": func(a *peerpb.Account) { a.Vitals.LastPings[2] = 40_000 },
		"volume of its WAL":       func(a *peerpb.Account) { a.Vitals.PendingWrites = map[string]int64{"WAL": 100} },
		"n2 is low on disk space": func(a *peerpb.Account) { a.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_LOW_SPACE}} },
		"n2 cannot connect":       func(a *peerpb.Account) { a.Vitals.PendingDials = map[uint64]int64{2: 2000} },
		"n2 has lost": func(a *peerpb.Account) {
			a.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_FILES_LOST, Text: "has lost"}}
		},
		"n2 is stuck": func(a *peerpb.Account) { a.Obstacle = peerpb.Obstacle_NOT_FORWARDING },
	} {
		c := healthy()
		for i := range c.Members {
			c.Members[i].Zone = fmt.Sprint("z", i)
		}
		change(c.Members[1].Account)
		if r := tolerance.CanStop(&diagrpc.Report{Status: *c.Status()}, "a0"); r.Answer == tolerance.Yes || !strings.Contains(r.Reason, reason) {
			t.Errorf("got %v, want a refusal with %q", r, reason)
		}
		if v := Verdict(c); v.State == uiapi.Well || strings.Contains(v.Meaning, "can tolerate") || !strings.Contains(v.Meaning, "Losing z0") {
			t.Errorf("%s: %+v", reason, v)
		}
	}
}

// n3 is healthy in each case, but could not commit either.
func TestNoTransferIsSuggestedWithoutAQuorum(t *testing.T) {
	for name, fault := range map[string]func(*peerpb.Account){
		"stalled disks": func(a *peerpb.Account) { a.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_DISK_STALL}} },
		"full disks":    func(a *peerpb.Account) { a.TypedProblems = []*peerpb.Problem{{Kind: peerpb.Problem_LOW_SPACE}} },
		"slow disks": func(a *peerpb.Account) {
			a.Vitals.WalSync, a.Vitals.PendingWrites = latency(5*time.Second), map[string]int64{"WAL": 2000}
		},
	} {
		c := healthy()
		for i, want := range []bool{true, false} {
			fault(c.Members[i].Account)
			if said := fmt.Sprint(Findings(c)); strings.Contains(said, "move-leader") != want {
				t.Errorf("%s on %d members: %s", name, i+1, said)
			}
		}
	}
}
