package transport

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// A member tells its peers how it is. One without Config.Account, and one that is not there, fail at once.
func TestAccount(t *testing.T) {
	noGoroutines(t)
	tells := func(c *Config, _ *timing) {
		c.Account = func(q *peerpb.TellRequest) *peerpb.Account {
			return &peerpb.Account{Member: c.MemberID, Events: []*peerpb.Event{{Text: map[bool]string{true: "past"}[q.GetPast()]}}}
		}
	}
	a, b := startNode(t, 1, "127.0.0.1:0", tells), startNode(t, 2, "127.0.0.1:0")
	link(a, b)
	got, err := b.AskAccount(t.Context(), 1, &peerpb.TellRequest{Past: true})
	if err != nil || got.GetMember() != 1 || got.GetEvents()[0].GetText() != "past" {
		t.Errorf("%v, %v", got, err)
	}
	if _, err := a.AskAccount(t.Context(), 2, nil); status.Code(err) != codes.Unimplemented {
		t.Errorf("of one that does not say: %v", err)
	}
	if _, err := a.AskAccount(t.Context(), 3, nil); status.Code(err) != codes.Unavailable {
		t.Errorf("of one that is not there: %v", err)
	}
}
