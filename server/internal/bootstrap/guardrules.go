package bootstrap

// call is what the guard knows when a member that it does not know has dialed this member's own peer URL.
type call struct {
	// About the caller.
	sameCluster bool // it has this member's cluster ID
	sameName    bool // it is looking for a member with this member's name
	wantsOther  bool // it is looking for another member ID
	hasLeader   bool // its cluster works
	named       bool // this member's flags name it
	predates    bool // it was looking for a member here before this run bootstrapped the cluster

	// About this member.
	bootstrapped bool // this run started a new, empty cluster from the flags
	restored     bool // this is the first run of a restored or recovered single-member cluster
	firstMember  bool // the flags produce its ID, so no member of its cluster can have had its peer URL before it
	holding      bool // it has not served clients yet
	onlyVoter    bool
	onlyMember   bool
}

// verdict is what the guard does about a call.
type verdict int

const (
	ignore verdict = iota
	// warnExpected reports the conflict, and the member keeps running.
	warnExpected
	// The remaining verdicts stop the member.
	stopWiped
	stopOccupied
	stopSeparate
	stopRestored
)

// rules are tried in order. A member of an unrelated cluster may call too, so every rule that stops this member needs evidence that this
// member is the one in the wrong place.
var rules = []struct {
	name    string
	verdict verdict
	applies func(call) bool
}{
	{"the only voter was expected before it was bootstrapped", stopWiped, func(c call) bool {
		return c.predates && c.onlyVoter && (c.sameCluster || c.sameName)
	}},
	{"the cluster's first member has a successor", stopWiped, func(c call) bool {
		return c.sameCluster && c.onlyVoter && c.firstMember && c.wantsOther
	}},
	{"a working cluster expects a new single member by name", stopWiped, func(c call) bool {
		return !c.sameCluster && c.bootstrapped && c.onlyMember && c.sameName && c.hasLeader
	}},
	// With the same IDs, the caller may have joined while this initial member had not started yet.
	{"a working cluster expected an initial member before it was bootstrapped", stopWiped, func(c call) bool {
		return c.predates && c.sameName && c.hasLeader && (!c.sameCluster || c.wantsOther)
	}},
	{"the caller has joined, and is not listed yet", ignore, func(c call) bool { return c.sameCluster }},
	{"a working cluster had this peer URL before the bootstrap, under any name", stopOccupied, func(c call) bool {
		return c.predates && c.hasLeader
	}},
	{"a single member's flags name the working cluster that expects it", stopSeparate, func(c call) bool {
		return c.sameName && c.hasLeader && c.onlyMember && c.named
	}},
	{"a working cluster expects a member that was just restored", stopRestored, func(c call) bool {
		return c.sameName && c.hasLeader && c.restored && c.holding
	}},
	{"another cluster expects a single member", warnExpected, func(c call) bool { return c.sameName && c.onlyMember }},
}

// judge returns the first rule that applies to a call.
func judge(c call) (rule string, v verdict) {
	for _, r := range rules {
		if r.applies(c) {
			return r.name, r.verdict
		}
	}
	return "", ignore
}
