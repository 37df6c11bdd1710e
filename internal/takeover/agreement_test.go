package takeover

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// In each case member 3 has the most recent WAL, or ties with the highest ID. All members must name the odd one, and none may switch.
func TestConflictingOffers(t *testing.T) {
	for name, tc := range map[string]struct {
		change func(m *machine)
		want   string
	}{
		"other cluster": {func(m *machine) { m.attempt.offer.ClusterID++ }, "m3 (3) belongs to another cluster"},
		"other restore": {func(m *machine) { m.attempt.offer.RestoreHash = "ab" }, "m3 (3) was not restored from the same snapshot"},
		"other voters": {func(m *machine) {
			m.attempt.offer.Voters = append(m.voters[:3:3], apply.Member{ID: 4})
		}, "m3 (3) has a different list of voters"},
		"from before a restore": {func(m *machine) {
			m.etcdWrites(etcdLog{Terms: []uint64{1, 7, 7}, Commit: 3})
			m.must(m.start())
		}, "m3 (3) has the most recent WAL, but it lacks the last committed entry of m1 (1) and m2 (2)"},
	} {
		t.Run(name, func(t *testing.T) {
			w := &world{t: t, rand: rand.New(rand.NewPCG(1, 1))}
			for id := range uint64(3) {
				m := newMachine(t, w.rand, id+1, 3, false).withEtcd()
				m.etcdWrites(etcdLog{Terms: []uint64{1, 2}, Commit: 2})
				m.must(m.start())
				w.machines = append(w.machines, m)
			}
			tc.change(w.machines[2])
			for _, i := range []int{2, 0, 1} {
				m := w.machines[i]
				got, _ := errors.AsType[waiting](m.attempt.step(w.poll(m, 0)))
				if !got.conflict || !strings.Contains(got.Error(), tc.want) || m.attempt.converted {
					t.Errorf("member %d: got %v, want a conflict with %q", m.id, got.error, tc.want)
				}
			}
		})
	}
}

func TestAFormerPeerOfAForcedMemberExits(t *testing.T) {
	forced := reply{Status: Status{Decision: &Decision{FormerClusterID: etcdClusterID, Forced: true}}}
	if _, err := findDecision(Offer{ClusterID: etcdClusterID}, []reply{forced}); !errors.Is(err, ErrRefused) {
		t.Errorf("a member of the former cluster got %v", err)
	}
	if d, err := findDecision(Offer{ClusterID: 1}, []reply{forced}); d != nil || err != nil {
		t.Errorf("a member of another cluster got %v, %v", d, err)
	}
}

// The fixture is a decision in format 1, which later releases must read and pass on unchanged.
func TestFormat1(t *testing.T) {
	d, err := load[Decision](env.Dir("testdata"), "decision-1.json")
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile("testdata/decision-1.json")
	if got := encode(d); err != nil || string(got) != string(want) {
		t.Errorf("the fixture is encoded as\n%s\nerror %v", got, err)
	}
	if _, err := decodeStatus(fmt.Appendf(nil, `{"offer":{"format":%d}}`, format+1)); err == nil {
		t.Error("an offer in a later format was accepted")
	}
}
