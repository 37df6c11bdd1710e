package drill

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
	"github.com/quorumkv/quorumkv/internal/tolerance"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// abortError is the reason why a drill has stopped itself.
type abortError struct{ error }

func (e abortError) Unwrap() error { return e.error }

// protects reports whether applications may depend on the cluster. A temporary cluster has none.
func (r *run) protects() bool { return r.cluster.Processes() == nil }

// tolerates returns an abortError unless the cluster would keep committing without any one of the groups of members. It waits for that,
// because links and followers take a moment to recover from the previous round.
func (r *run) tolerates(ctx context.Context, groups ...[]int) error {
	if !r.protects() {
		return nil
	}
	for end := time.Now().Add(r.scaled(settleLimit)); ; {
		objection := r.objection(ctx, groups)
		if objection == nil || pass(ctx, 250*time.Millisecond) != nil {
			return ctx.Err()
		}
		if time.Now().After(end) {
			return abortError{objection}
		}
	}
}

// eachVoter returns groups of one. Leadership can move at any time, so every voter is a possible target of a round.
func (r *run) eachVoter() [][]int { return slices.Collect(slices.Chunk(r.voters(), 1)) }

// objection applies the check of `quorumctl status --can-stop` to each group.
func (r *run) objection(ctx context.Context, groups [][]int) error {
	if r.etcd {
		return r.healthy(ctx)
	}
	result := r.judge(ctx, survey.Questions{Report: &diagrpc.DiagnoseRequest{Quick: true}})
	if result.Report == nil {
		w := result.Witnesses[0]
		return fmt.Errorf("the cluster may not tolerate a fault: no status from %s: %s", r.name(0), status.Convert(cmp.Or(w.StatusErr, w.ReportErr)).Message())
	}
	for _, group := range groups {
		var ids []string
		for _, member := range group {
			ids = append(ids, display.ID(r.members[member].ID))
		}
		if answer := result.CanStop(ids...); answer.Answer != tolerance.Yes {
			return fmt.Errorf("the cluster may not tolerate a fault on %s: %s", display.List(r.some(group)), answer.Reason)
		}
	}
	return nil
}
