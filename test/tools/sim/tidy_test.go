package sim

import (
	"testing"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// The operator also cleans up after a change that takes effect after the periodic repairs have ended.
func TestLateChangeIsRepaired(t *testing.T) {
	const id, url = 7, "http://10.0.0.7:2380"
	add := &apply.Change{Kind: apply.AddMember, Member: id, PeerURLs: []string{url}, Aim: apply.AimLearner}
	for name, change := range map[string]func(*testing.T, *world){
		"added member never starts": func(t *testing.T, w *world) { w.ask(t, w.nodes[0], add.Request()) },
		"removed node knows no member": func(t *testing.T, w *world) {
			w.ask(t, w.nodes[0], add.Request())
			w.ask(t, w.nodes[0], (&apply.Change{Kind: apply.RemoveMember, Member: id}).Request())
			w.within(fullLimit, w.settled, "the nodes did not apply the removal")
			w.arrive(id, url, []apply.Member{{ID: 9, Name: "n9", PeerURLs: []string{"http://10.0.0.9:2380"}}}).start()
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := quietWorld(t, func(o *Options) { o.MemberChanges = true })
			w.operator.mend()
			change(t, w)
			w.awaitConvergence()
			if w.failure != "" || !w.converged() || len(w.nodes) != 3 {
				t.Fatalf("the cluster did not converge: %s %s", w.failure, w.check.describe())
			}
		})
	}
}
