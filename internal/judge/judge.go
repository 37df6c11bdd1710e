// Package judge decides whether a cluster is healthy. [Judge] is a pure function of what some addresses have responded, which package
// survey collects. Commands and the web UI only present its [Result].
//
// Each member's report already has the findings of its own view (server/internal/diagnosis). One view is not enough: a member that is cut off
// does not know whether the others serve, and a member of a separate cluster finds that cluster healthy. This package compares the views,
// and limits each claim to what the responding members can know.
package judge

import (
	"fmt"
	"slices"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// Result is the judgment of a set of witnesses.
type Result struct {
	Witnesses []Witness
	// Split is nil if the witnesses are one cluster.
	Split *Split
	// Report has the verdict and the findings. It is nil if no witness has a report.
	Report *diagrpc.Report
}

// Judge does not change the witnesses.
func Judge(witnesses []Witness) Result {
	r := Result{Witnesses: witnesses, Split: findSplit(witnesses)}
	reporters := byRank(those(witnesses, func(w Witness) bool { return w.Report != nil }))
	if len(reporters) == 0 {
		return r
	}
	v := newVerdict(reporters[0])
	sameSide := those(witnesses, func(w Witness) bool { return w.Responded() && r.Split.together(w, reporters[0]) })
	v.addPartitions(sameSide)
	v.limitToWitnesses(sameSide, witnesses)
	v.addSilentEndpoints(witnesses)
	if r.Split != nil {
		v.addSplit(r.Split, witnesses)
	}
	r.Report = v.Report
	return r
}

// CanStop reports whether clients would still be served without the given members. The result must have a report.
func (r Result) CanStop(ids ...string) tolerance.Result {
	answer := tolerance.CanStop(r.Report, ids...)
	given := those(r.Witnesses, func(w Witness) bool { return w.Discovered == "" })
	silent := endpointsOf(those(given, func(w Witness) bool { return !w.Responded() }))
	remaining := those(given, func(w Witness) bool { return w.Responded() && !slices.Contains(ids, w.memberID()) })
	if answer.Answer == tolerance.Yes && len(silent) > 0 && len(remaining) == 0 {
		return tolerance.Result{Answer: tolerance.No, Reason: fmt.Sprintf("clients would have no endpoint left, because %s %s not respond",
			display.List(silent), display.Plural(len(silent), "does", "do"))}
	}
	return answer
}

// AddsToOneView reports whether the result says more than one member's view of about the same time: the view has no leader, or the
// witnesses contradict each other or do not all respond.
func (r Result) AddsToOneView(view *uiapi.ClusterStatus) bool {
	comparisonFindsFault := r.Split != nil || len(Unexplained(r.Witnesses)) > 0
	return r.Report != nil && (view.Leader == nil || comparisonFindsFault)
}

func endpointsOf(witnesses []Witness) (endpoints []string) {
	for _, w := range witnesses {
		if !slices.Contains(endpoints, w.Endpoint) {
			endpoints = append(endpoints, w.Endpoint)
		}
	}
	return endpoints
}
