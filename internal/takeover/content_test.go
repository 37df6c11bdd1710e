package takeover

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/storage/apply"
)

func TestCheckContent(t *testing.T) {
	type hashes = map[int64]uint64
	at := func(index uint64, revision int64, h hashes) *etcddir.Content {
		return &etcddir.Content{Index: index, Revision: revision, Hashes: h}
	}
	usual := at(100, 76, hashes{64: 1, 76: 2})
	for name, tc := range map[string]struct {
		third *etcddir.Content
		odd   bool
	}{
		"equal":                      {usual, false},
		"earlier release":            {nil, false},
		"behind":                     {at(90, 70, hashes{64: 1, 70: 9}), false},
		"ahead":                      {at(104, 80, hashes{64: 1, 76: 2, 80: 9}), false},
		"no revision in common":      {at(500, 400, hashes{400: 9}), false},
		"lacks writes":               {at(100, 26, hashes{26: 9}), true},
		"has more writes":            {at(100, 77, hashes{77: 9}), true},
		"ahead, with a low revision": {at(104, 75, hashes{75: 9}), true},
		"behind, and lacks writes":   {at(90, 26, hashes{26: 9}), true},
		"other value":                {at(100, 76, hashes{64: 1, 76: 9}), true},
		"behind, with another value": {at(90, 70, hashes{64: 8, 70: 9}), true},
	} {
		var replies []reply
		for i, c := range []*etcddir.Content{usual, tc.third, usual} {
			replies = append(replies, reply{peer: apply.Member{Name: fmt.Sprint("m", i)}, Status: Status{Content: c}})
		}
		if err := checkContent(replies); (err != nil) != tc.odd || tc.odd && !strings.Contains(err.Error(), "the keys of m1 differ") {
			t.Errorf("%s: got %v, want a refusal: %t", name, err, tc.odd)
		}
	}
}

func threeOffers(t *testing.T) *world {
	w := &world{t: t, rand: rand.New(rand.NewPCG(1, 1))}
	for id := range uint64(3) {
		m := newMachine(t, w.rand, id+1, 3, false).withEtcd()
		m.must(m.start())
		w.machines = append(w.machines, m)
	}
	return w
}

// Member 3 is the winner and reaches the others, which cannot reach it.
func TestWinnerNamesItsUnreachableURL(t *testing.T) {
	w := threeOffers(t)
	winner := w.machines[2]
	winner.defect = unreachable
	for range 3 {
		for _, m := range w.machines {
			m.must(m.step(w.poll(m, 0)))
		}
	}
	const want = "m1 (1) is not ready to switch: m3 (3) at http://m3:2380 does not respond"
	if winner.switched() || !strings.Contains(winner.attempt.status().Waiting, want) {
		t.Errorf("switched: %t, want the reason %q", winner.switched(), want)
	}
}

// Earlier releases send only the offer.
func TestPeersOfAnEarlierRelease(t *testing.T) {
	w := threeOffers(t)
	winner := w.machines[2]
	replies := w.poll(winner, 0)
	for i, r := range replies {
		replies[i].Status = Status{Offer: r.Offer}
	}
	if winner.must(winner.step(replies), winner.step(replies)); !winner.switched() {
		t.Errorf("the winner waits: %s", winner.attempt.status().Waiting)
	}
}
