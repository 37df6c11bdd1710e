package bootstrap

import (
	"errors"
	"fmt"
	"testing"

	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

const ownCluster, otherCluster, ownID = 9, 8, 1

var errFound = errors.New("found by a check")

// flagCase states what its flags mean, so that the rules do not depend on the code that they check.
type flagCase struct {
	Flags
	expectsCluster, namesPeers bool
}

func allFlags() (cases []flagCase) {
	for _, mode := range []struct {
		list, state, join          string
		expectsCluster, namesPeers bool
	}{
		{"a=a:1", "new", "", false, false},
		{"a=a:1,b=b:1,c=c:1", "new", "", false, true},
		{"b=b:1,c=c:1", "new", "", false, true},
		{"a=a:1", StateExisting, "", true, false},
		{"a=a:1,b=b:1,c=c:1", StateExisting, "", true, true},
		{"a=a:1", StateAuto, "", false, false},
		{"a=a:1,b=b:1,c=c:1", StateAuto, "", false, true},
		{"b=b:1,c=c:1", StateAuto, "", true, true},
		{"a=a:1", "new", "http://b:2379", true, true},
		{"a=a:1", StateAuto, "http://b:2379", true, true},
		{"a=a:1", "new", "http://a:1", true, true},
	} {
		for switches := range 4 {
			f := flagsOf("a", "t", mode.list)
			f.AdvertisePeerURLs, f.OwnURLs = []string{"http://a:1"}, []string{"http://a:1"}
			if f.State, f.Force, f.Replace = mode.state, switches&1 != 0, switches&2 != 0; mode.join != "" {
				f.Join = []string{mode.join}
			}
			cases = append(cases, flagCase{f, mode.expectsCluster, mode.namesPeers})
		}
	}
	return cases
}

func allDirectories() (cases []Directory) {
	for layout := datadir.Empty; layout <= datadir.Switching; layout++ {
		d := takeover.Directory{Layout: layout}
		cases = append(cases, Directory{Directory: d}, Directory{Directory: d, Unusable: errFound}, Directory{Directory: d, Subdirectories: []string{"a"}})
	}
	self, peer := apply.Member{ID: ownID, PeerURLs: []string{"http://a:1"}}, apply.Member{ID: 2, PeerURLs: []string{"http://b:1"}}
	restored := apply.Member{ID: ownID, Name: "a", PeerURLs: self.PeerURLs}
	for _, o := range []Owner{
		{Identity: Identity{First: []apply.Member{self}}, Members: []apply.Member{self}},
		{Identity: Identity{First: []apply.Member{restored}}, Members: []apply.Member{restored}},
		{Identity: Identity{First: []apply.Member{self, peer}}, Members: []apply.Member{self}, Changed: true},
		{Identity: Identity{First: []apply.Member{self, peer}}, Members: []apply.Member{self, peer}},
		{Identity: Identity{First: []apply.Member{self, peer}}, Members: []apply.Member{peer}, Changed: true},
	} {
		for switches := range 16 {
			o := o
			d := Directory{Directory: takeover.Directory{Layout: datadir.Nested, Forced: switches&1 != 0}, Owner: &o}
			if o.Cluster, o.ID, o.NeverRan = ownCluster, ownID, switches&2 != 0; switches&4 != 0 {
				o.Refused = errFound
			}
			if switches&8 != 0 {
				d.Decision = &takeover.Decision{}
			}
			cases = append(cases, d)
		}
	}
	return cases
}

// allAnswers returns the evidence with each possible answer to a question.
func allAnswers(t *testing.T, e Evidence, q Question) (all []Evidence) {
	add := func(answer func(*Evidence)) {
		next := e
		answer(&next)
		all = append(all, next)
	}
	surveys := func(clusters ...uint64) (all []*survey) {
		for _, sameName := range []bool{false, true} {
			all = append(all, &survey{SameName: sameName}, &survey{SameName: sameName, Withheld: true})
			for _, cluster := range clusters {
				for _, at := range []place{nobodys, own, taken} {
					all = append(all, &survey{Cluster: cluster, Place: at, SameName: sameName})
				}
			}
		}
		return all
	}
	switch {
	case q == askFence && e.Fence == nil:
		add(func(e *Evidence) { e.Fence = &fenceCheck{} })
		add(func(e *Evidence) { e.Fence = &fenceCheck{Err: errFound} })
	case q == askAddresses && e.Addresses == nil:
		for places := range place(16) {
			add(func(e *Evidence) { e.Addresses = &addresses{Advertised: places % 4, Entry: places / 4} })
		}
	case q == askNamedCluster && e.NamedCluster == nil:
		for _, s := range append(surveys(ownCluster, otherCluster), &survey{Unidentified: []string{"b"}}) {
			add(func(e *Evidence) { e.NamedCluster = s })
		}
	case q == askOwnCluster && e.OwnCluster == nil:
		for _, s := range surveys(ownCluster) {
			add(func(e *Evidence) { e.OwnCluster = s })
		}
	case q == askOccupant && e.Occupant == nil:
		for _, o := range []occupant{{}, {Member: ownID}, {Member: 7}, {Self: true}} {
			add(func(e *Evidence) { e.Occupant = &o })
		}
	case q == askNewMember && e.NewMember == nil:
		add(func(e *Evidence) { e.NewMember = &struct{ Err error }{} })
		add(func(e *Evidence) { e.NewMember = &struct{ Err error }{errFound} })
	case q == askEtcd && e.Etcd == nil:
		add(func(e *Evidence) { e.Etcd = &[]string{} })
		add(func(e *Evidence) { e.Etcd = &[]string{"b still runs etcd"} })
	default:
		t.Fatalf("question %d is unknown, or was asked twice", q)
	}
	return all
}

// servesEmptyStore checks the first rule: an empty store is never served where data was expected.
func servesEmptyStore(f flagCase, d Directory, action Action) string {
	hasData := d.Unusable != nil || d.Owner != nil || d.Layout >= datadir.EtcdData
	switch mayBootstrap := action == Bootstrap || action == BootstrapOrJoin; {
	case (mayBootstrap || action == Join) && hasData:
		return "a new member is created on a directory with data"
	case mayBootstrap && len(d.Subdirectories) > 0:
		return "a cluster is bootstrapped above other data directories"
	case mayBootstrap && f.expectsCluster:
		return "a cluster is bootstrapped although the flags expect a running one"
	case action == Restart && (d.Owner == nil || d.Unusable != nil):
		return "a member is restarted without usable data"
	}
	return ""
}

// startsSecondCluster checks the second rule: a member that can know of a live cluster never starts a second one. A question that was not
// asked counts as the worst answer. A takeover and --force-new-cluster survey the former members themselves.
func startsSecondCluster(f flagCase, d Directory, e Evidence, action Action) string {
	switch {
	case action == Bootstrap && f.State == StateAuto:
		return "a cluster is bootstrapped without the agreement of the other members"
	case action == Bootstrap && f.namesPeers && (e.Etcd == nil || len(*e.Etcd) > 0):
		return "a cluster is bootstrapped beside etcd"
	case action == Force && (!f.Force || d.Forced):
		return "a new cluster is forced without the flag, or twice"
	case action != Restart:
		return ""
	case e.Fence == nil || e.Fence.Err != nil:
		return "a recovered member starts beside its former cluster"
	case d.Owner.Refused != nil:
		return "a refused member starts again"
	case e.Occupant != nil && e.Occupant.Member == ownID:
		return "a copy starts beside the original"
	}
	// After a takeover or --force-new-cluster the flags name the former members, which were surveyed then.
	if alone := len(d.Owner.Members) == 1 && d.Owner.Members[0].ID == ownID; !alone || !f.namesPeers || d.Decision != nil {
		return ""
	}
	switch running := e.NamedCluster; {
	case running == nil:
		return "a single member starts without looking for the members that its flags name"
	case len(running.Unidentified) > 0, running.Withheld && d.Owner.NeverRan:
		return "a single member starts beside members that it cannot query"
	case running.Cluster == ownCluster && running.Place != own:
		return "a single member starts beside its own cluster"
	case running.Cluster == otherCluster && (running.Place != nobodys || d.Owner.NeverRan):
		return "a single member starts beside the cluster that it is meant to belong to"
	}
	return ""
}

// TestEveryDecision follows every combination of flags and directories through every answer to each question.
func TestEveryDecision(t *testing.T) {
	plans := map[Action]int{}
	var explore func(flagCase, Directory, Evidence)
	explore = func(f flagCase, d Directory, e Evidence) {
		plan := Decide(f.Flags, d, e)
		if plans[plan.Action]++; plan.Action == Ask {
			for _, next := range allAnswers(t, e, plan.Question) {
				explore(f, d, next)
			}
			return
		}
		violation := servesEmptyStore(f, d, plan.Action) + startsSecondCluster(f, d, e, plan.Action)
		if stops := plan.Action == Refuse || plan.Action == Wait; stops != (len(plan.Problems) > 0) {
			violation += "the problems do not match the action"
		}
		if violation != "" {
			t.Fatalf("%s\nflags: %+v\ndirectory: %+v\nowner: %+v\nplan: %+v", violation, f, d, d.Owner, plan)
		}
	}
	for _, f := range allFlags() {
		for _, d := range allDirectories() {
			explore(f, d, Evidence{})
		}
	}
	for action := Refuse; action <= Force; action++ {
		if plans[action] == 0 {
			t.Errorf("no combination leads to action %d", action)
		}
	}
	t.Logf("plans by action: %v", plans)
}

// An ordinary restart must work while DNS and all other members are down.
func TestRestartAsksNoOtherMember(t *testing.T) {
	f := flagsOf("a", "t", "a=a:1,b=b:1,c=c:1")
	p := &prober{flags: f, dir: inspect(directoryOf(t, f)), peers: fakePeers{}}
	plan, err := p.decide(t.Context())
	if err != nil || plan.Action != Restart || len(plan.Warnings) > 0 || p.NamedCluster != nil || p.OwnCluster != nil || p.Occupant != nil {
		t.Errorf("plan %+v, evidence %+v, error %v", plan, p.Evidence, err)
	}
}

// TestEveryCall checks the guard's rules against every call.
func TestEveryCall(t *testing.T) {
	used := map[string]bool{}
	for bits := range 1 << 12 {
		var c call
		for i, fact := range []*bool{
			&c.sameCluster, &c.sameName, &c.wantsOther, &c.hasLeader, &c.named, &c.predates,
			&c.bootstrapped, &c.restored, &c.firstMember, &c.holding, &c.onlyVoter, &c.onlyMember,
		} {
			*fact = bits>>i&1 != 0
		}
		if c.predates && !c.bootstrapped || c.bootstrapped && c.holding && !c.predates || c.onlyMember && !c.onlyVoter {
			continue // impossible
		}
		rule, verdict := judge(c)
		used[rule] = true
		var violation string
		switch stops := verdict >= stopWiped; {
		case !stops && c.predates && c.hasLeader && !c.sameCluster:
			violation = "an empty member serves at the peer URL of a working cluster"
		case !stops && c.predates && c.onlyVoter && c.sameCluster:
			violation = "a wiped member serves alone beside its own cluster"
		case !stops && c.restored && c.holding && c.sameName && c.hasLeader && !c.sameCluster:
			violation = "a restored member serves beside the cluster that expects it"
		case stops && !c.sameCluster && !c.bootstrapped && !c.restored && !c.named:
			violation = "a stranger stops an established member"
		case stops && !c.bootstrapped && !c.restored && !c.onlyVoter:
			violation = "a call stops an established member that cannot serve alone"
		}
		if violation != "" {
			t.Fatalf("%s: %+v, rule %q", violation, c, rule)
		}
	}
	for _, r := range rules {
		if !used[r.name] {
			t.Errorf("the rule %q never applies", r.name)
		}
	}
}

// The IDs are on every disk and in every response header, so the way in which they are derived must not change.
func TestInitialIDsNeverChange(t *testing.T) {
	for list, want := range map[string]string{
		"default=127.0.0.1:2380":  "4bd3587fc440f9f4 215d3b825ed86d96",
		"default=a:1,b=b:1,c=c:1": "d42a9c8401f400e4 60727767c20573c9",
	} {
		if id := flagsOf("default", "etcd-cluster", list).Initial(); fmt.Sprintf("%x %x", id.Cluster, id.ID) != want {
			t.Errorf("%s: cluster %x, member %x", list, id.Cluster, id.ID)
		}
	}
}
