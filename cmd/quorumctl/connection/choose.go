package connection

import (
	"context"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// Member is an endpoint that answers, and what it does.
type Member struct {
	Endpoint  string
	ClusterID uint64
	Leads     bool
	Follows   bool // a leader
	Learns    bool // from a leader, without a vote
	// CatchesUp is set, in place of the roles above, if the member knows a leader and is not ready after its start.
	CatchesUp bool
}

const (
	// followerGrace is how much later than the leader a follower may answer, to be chosen in its place.
	followerGrace = 200 * time.Millisecond
	// leaderGrace is the same for one that knows a leader, after one that does not. The others may be down.
	leaderGrace = 2 * time.Second
)

// Without returns settings that leave out some endpoints.
func (s Settings) Without(out func(endpoint string) bool) Settings {
	s.Spec.Endpoints = slices.DeleteFunc(slices.Clone(s.Spec.Endpoints), out)
	return s
}

// Choose finds the endpoint to ask for much: a follower, because the leader has more to do. One without a leader, or one that
// catches up, is for when there is no other.
func (s Settings) Choose(ctx context.Context) (Member, *exit.Error) {
	if len(s.Spec.Endpoints) == 0 {
		return Member{}, NoEndpoints()
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		Member
		failed *exit.Error
	}
	answers := make(chan answer, len(s.Spec.Endpoints)) // nobody waits for the last ones
	for _, endpoint := range s.Spec.Endpoints {
		go func() {
			m, failed := s.look(ctx, endpoint)
			answers <- answer{m, failed}
		}()
	}
	var best Member
	var failed *exit.Error
	var late <-chan time.Time
	for range s.Spec.Endpoints {
		select {
		case a := <-answers:
			switch {
			case a.failed != nil && failed == nil:
				failed = a.failed
			case a.failed != nil:
				failed.Hints = append(failed.Hints, a.failed.Hints...)
			case a.Follows:
				return a.Member, nil
			case a.Leads:
				best, late = a.Member, time.After(followerGrace)
			case best.Endpoint == "":
				best, late = a.Member, time.After(leaderGrace)
			case a.Learns && !best.Leads:
				best = a.Member
			}
		case <-late:
			return best, nil
		}
	}
	if best.Endpoint == "" {
		return best, failed
	}
	return best, nil
}

// look asks one endpoint how it is.
func (s Settings) look(ctx context.Context, endpoint string) (Member, *exit.Error) {
	m := Member{Endpoint: endpoint}
	failed := s.Inspecting().Ask(ctx, []string{endpoint}, func(ctx context.Context, c *Session) error {
		st, err := c.Status(ctx, endpoint)
		if err == nil {
			m.ClusterID = st.Header.GetClusterId()
		}
		if err == nil && st.Leader != 0 && apiext.IsCatchingUp(st.Errors) {
			m.CatchesUp = true
		} else if err == nil {
			m.Leads = st.Leader == st.Header.GetMemberId()
			m.Learns = st.Leader != 0 && !m.Leads && st.IsLearner
			m.Follows = st.Leader != 0 && !m.Leads && !st.IsLearner
		}
		return err
	})
	return m, failed
}
