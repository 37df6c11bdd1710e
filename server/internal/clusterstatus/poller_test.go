package clusterstatus

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/vitals"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

const longRoundTrip = 600 * time.Millisecond

// distantMember is member 1, which has a slow link to member 2.
type distantMember struct {
	Member
	links  vitals.Links
	redial func(uint64) error
}

func (*distantMember) Status() raftnode.Status { return raftnode.Status{MemberID: 1, Leader: 1} }
func (*distantMember) View() *apply.View       { return nil }
func (*distantMember) Members() []apply.Member { return []apply.Member{{ID: 1}, {ID: 2}} }

func (m *distantMember) Account() *peerpb.Account {
	now := time.Now().UnixMilli()
	v := &peerpb.Vitals{RoundTrips: map[uint64]*peerpb.Latency{2: {MedianNs: int64(longRoundTrip)}}, LastPings: map[uint64]int64{2: now}}
	m.links.Probe(v, []uint64{2}, func(uint64) error { return nil }, m.redial)
	return &peerpb.Account{Time: now, Vitals: v}
}

func (*distantMember) Ask(context.Context, uint64, *peerpb.TellRequest) (*peerpb.Account, error) {
	return &peerpb.Account{Time: time.Now().UnixMilli()}, nil
}

func TestOneCheckTellsASlowDialFromABlockedOne(t *testing.T) {
	for dial, blocked := range map[time.Duration]bool{5 * longRoundTrip: false, time.Minute: true} {
		synctest.Test(t, func(t *testing.T) {
			m := &distantMember{redial: func(uint64) error {
				time.Sleep(dial)
				return nil
			}}
			r, _ := New(Config{Member: m}).Examine(t.Context(), nil)
			reported, up := strings.Contains(fmt.Sprint(r.Findings), "new connection"), r.Status.Links.Find("1", "2").RoundTrip > 0
			if reported != blocked || up == blocked {
				t.Errorf("a dial of %v: %v, %v", dial, r.Findings, r.Status.Links)
			}
			time.Sleep(dial)
		})
	}
}
