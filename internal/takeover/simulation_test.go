package takeover

import (
	"cmp"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"testing"

	"github.com/quorumkv/quorumkv/storage/datadir"
)

var seeds = flag.Int("seeds", 400, "number of seeds for TestAgreementSimulation")

// world is a cluster in which an operator starts and stops both programs in any order, while polls are lost or delayed and machines crash.
type world struct {
	t        *testing.T
	rand     *rand.Rand
	machines []*machine
	polled   map[*attempt][]reply // polls that have returned, and that their process has not acted on yet

	term         uint64
	acknowledged []uint64            // the committed prefix of etcd's log
	states       map[uint64][]uint64 // the converted log of each decision, by cluster ID
	serving      uint64              // the cluster that has had a quorum, or 0
	counts       map[string]int
}

// TestAgreementSimulation checks the claims of the package comment: at most one cluster gets a quorum, it has every write that etcd
// acknowledged, and etcd acknowledges none afterwards. No member switches while one has a defect. Without further faults, the takeover completes.
func TestAgreementSimulation(t *testing.T) {
	counts, ran := map[string]int{}, 0
	for seed := 1; seed <= *seeds && !t.Failed(); seed++ {
		t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
			defer func() {
				if t.Failed() {
					t.Logf("repeat with: go test ./internal/takeover -run '^%s$' -seeds %d", t.Name(), seed)
				}
			}()
			ran++
			w := &world{t: t, rand: rand.New(rand.NewPCG(uint64(seed), 0)), term: 1, counts: counts,
				polled: map[*attempt][]reply{}, states: map[uint64][]uint64{}}
			voters := []int{2, 3, 3, 3, 5}[w.rand.IntN(5)]
			for id := range uint64(voters) {
				w.machines = append(w.machines, newMachine(t, w.rand, id+1, voters, false).withEtcd())
			}
			if w.rand.IntN(4) == 0 {
				m := w.machines[w.rand.IntN(voters)]
				m.defect = []defect{diverged, unreachable, full}[w.rand.IntN(3)]
				counts[string(m.defect)]++
			}
			for range w.rand.IntN(5) {
				w.runEtcd()
			}
			for range 90 * voters {
				w.act()
				w.check()
			}
			w.finish()
		})
	}
	t.Log(counts)
	for _, event := range []string{
		"crash in a step", "disk error in a step", "etcd commits after a switch", "refused", "rollback", "second decision",
		string(diverged), string(unreachable), string(full),
	} {
		if ran >= 400 && counts[event] == 0 {
			t.Errorf("no seed had the event %q", event)
		}
	}
}

func (w *world) act() {
	m := w.machines[w.rand.IntN(len(w.machines))]
	switch n := w.rand.IntN(100); {
	case n < 4:
		m.kill(w.rand.IntN(2) == 0)
	case n < 7:
		w.runEtcd()
	case n < 9:
		if w.serving == 0 && m.switched() {
			m.rollBack()
			w.counts["rollback"]++
		}
	case m.decision != nil:
	case m.attempt == nil:
		w.mayCrash(m, m.start)
	case w.polled[m.attempt] == nil:
		w.polled[m.attempt] = w.poll(m, 10)
	default:
		replies := w.polled[m.attempt]
		delete(w.polled, m.attempt)
		if w.rand.IntN(8) == 0 {
			w.mayFail(m, replies)
			return
		}
		w.mayCrash(m, func() error { return m.step(replies) })
	}
}

// poll loses the given percentage of the replies.
func (w *world) poll(m *machine, lost int) (replies []reply) {
	for _, peer := range w.machines {
		switch {
		case peer == m:
		case w.rand.IntN(100) < lost:
			replies = append(replies, reply{peer: m.voters[peer.id-1], err: errors.New("lost")})
		default:
			replies = append(replies, peer.reply())
		}
	}
	return replies
}

func (w *world) mayCrash(m *machine, f func() error) {
	at := 0
	if w.rand.IntN(5) == 0 {
		at = 1 + w.rand.IntN(150)
	}
	switch crashed, err := m.crashAt(at, f); {
	case crashed:
		w.counts["crash in a step"]++
		m.kill(w.rand.IntN(2) == 0)
	case errors.Is(err, ErrRefused):
		w.counts["refused"]++
		m.kill(false)
	default:
		m.must(err)
	}
}

func (w *world) mayFail(m *machine, replies []reply) {
	failed, err := m.failAt(1+w.rand.IntN(150), func() error { return m.step(replies) })
	if failed {
		w.counts["disk error in a step"]++
	} else if !errors.Is(err, ErrRefused) {
		m.must(err)
		return
	}
	m.kill(false)
}

// runEtcd runs one term of Raft on some of the machines that can still run etcd. Its entries reach only some of them.
func (w *world) runEtcd() {
	var up []*machine
	for _, m := range w.machines {
		if w.rand.IntN(4) > 0 && m.etcdCanServe(w.rand.IntN(2) == 0) {
			m.kill(false)
			up = append(up, m)
		}
	}
	if !isMajority(len(up), len(w.machines)) {
		return
	}
	leader := slices.MaxFunc(up, func(a, b *machine) int {
		return cmp.Or(cmp.Compare(a.log.last().Term, b.log.last().Term), cmp.Compare(a.log.last().Index, b.log.last().Index))
	})
	w.term++
	log := etcdLog{Terms: append(slices.Clone(leader.log.Terms), slices.Repeat([]uint64{w.term}, 1+w.rand.IntN(4))...), Commit: leader.log.Commit}
	reached := slices.DeleteFunc(up, func(m *machine) bool { return m != leader && w.rand.IntN(3) == 0 })
	for _, m := range reached {
		m.etcdWrites(log)
	}
	if !isMajority(len(reached), len(w.machines)) {
		return
	}
	if w.serving != 0 {
		w.t.Fatal("etcd acknowledged a write after QuorumKV had a quorum")
	}
	if len(w.states) > 0 {
		w.counts["etcd commits after a switch"]++
	}
	w.acknowledged, log.Commit = log.Terms, len(log.Terms)
	leader.etcdWrites(log)
}

// check runs after every action. A cluster has a quorum when a majority of the machines runs with its decision.
func (w *world) check() {
	members := map[uint64]int{}
	for _, m := range w.machines {
		d := m.decision
		if d == nil {
			continue
		}
		for _, other := range w.machines {
			if other.defect != "" && (other.defect != full || other.id != d.Winner) {
				w.t.Fatalf("member %d has switched, although member %d has %s", m.id, other.id, other.defect)
			}
		}
		if w.states[d.ClusterID] == nil { // this is the winner, which serves its decision first
			state, err := readLog(m.data(), path.Join(datadir.Member, modelState))
			m.must(err)
			if w.states[d.ClusterID] = state.Terms; len(w.states) == 2 {
				w.counts["second decision"]++
			}
		}
		members[d.ClusterID]++
		if !isMajority(members[d.ClusterID], len(w.machines)) {
			continue
		}
		if w.serving != 0 && w.serving != d.ClusterID {
			w.t.Fatalf("clusters %x and %x both have had a quorum", w.serving, d.ClusterID)
		}
		w.serving = d.ClusterID
		if state := w.states[d.ClusterID]; len(state) < len(w.acknowledged) || !slices.Equal(state[:len(w.acknowledged)], w.acknowledged) {
			w.t.Fatalf("the new cluster has the log %v, but etcd acknowledged %v", state, w.acknowledged)
		}
	}
}

// finish ends the faults. If no cluster has a quorum, the operator follows the manual and rolls back the members that have switched.
func (w *world) finish() {
	if w.serving != 0 {
		return
	}
	for _, m := range w.machines {
		if m.defect = ""; m.switched() {
			m.rollBack()
		}
	}
	for range 5 {
		for _, m := range w.machines {
			switch {
			case m.decision != nil:
			case m.attempt == nil:
				m.must(m.start())
			default:
				m.must(m.step(w.poll(m, 0)))
			}
			w.check()
		}
	}
	if slices.ContainsFunc(w.machines, func(m *machine) bool { return m.decision == nil || m.decision.ClusterID != w.serving }) {
		w.t.Fatal("the takeover did not complete without faults")
	}
}
