package verdicts

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// doomedRevisions is how many revisions follow the backup. Most of them are the drill's.
const doomedRevisions = 25

// A rollback has returned the cluster to a revision between earliest and latest.
type rollback struct{ earliest, latest int64 }

// rollBack takes a backup, lets the drill write more, kills all members, and starts them from the backup.
func (s *site) rollBack() (r rollback) {
	s.awaitServing()
	source, backUp := s.Members[0], s.copyDirectories
	if s.plan.Aftermath == restore {
		backUp = s.saveSnapshot
	}
	r.earliest = s.revision(source)
	if s.plan.Etcd { // its snapshot lacks the writes since its backend's last commit, which happens every 100 ms
		testbed.Sleep(s.t.Context(), time.Second)
	}
	began := time.Now()
	putBack := backUp()
	outage := time.Since(began) + 2*time.Second // longer than the pause for the copies; see lostAfter
	r.latest = s.revision(source)
	for s.revision(source) < r.latest+doomedRevisions {
		if time.Since(began) > limit {
			s.t.Fatal("the drill does not write")
		}
		testbed.Sleep(s.t.Context(), s.plan.Election/10)
	}
	s.Cluster.KillAll()
	for _, m := range s.Members {
		m.Wipe()
	}
	putBack()
	testbed.Sleep(s.t.Context(), outage)
	s.Cluster.StartAll()
	return r
}

// copyDirectories works like simultaneous snapshots of the members' volumes.
func (s *site) copyDirectories() (putBack func()) {
	resume := s.Begin(testbed.Step{Fault: testbed.Pause, On: testbed.All})
	defer resume()
	for _, m := range s.Members {
		s.run("cp", "-a --sparse=always %s %[1]s.copy", m.Dir)
	}
	return func() {
		for _, m := range s.Members {
			testkit.Must(s.t, os.Rename(m.Dir+".copy", m.Dir))
		}
	}
}

func (s *site) saveSnapshot() (putBack func()) {
	snapshot := s.Members[0].Dir + ".snapshot"
	s.run(s.quorumctl, "snapshot save %s --endpoints %s %s", snapshot, s.Members[0].ClientURL(), strings.Join(s.flags, " "))
	var peers []string
	for _, m := range s.Members {
		peers = append(peers, m.Name+"="+m.PeerURL())
	}
	command := "snapshot restore " + snapshot + " --initial-cluster " + strings.Join(peers, ",")
	if s.plan.Etcd {
		return func() { s.restoreEtcd(command) }
	}
	return func() { s.restoreQuorumKV(command) }
}

func (s *site) restoreEtcd(command string) {
	if !s.plan.ExactRevisions {
		command += " --bump-revision 1000000 --mark-compacted"
	}
	for _, m := range s.Members {
		s.run(cluster.Etcdutl(s.t), "%s --data-dir %s --name %s --initial-advertise-peer-urls %s", command, m.Dir, m.Name, m.PeerURL())
	}
}

func (s *site) restoreQuorumKV(command string) {
	if s.plan.ExactRevisions {
		command += " --exact-revisions"
	}
	restored := s.Members[0].Dir + ".restored"
	s.run(s.quorumctl, "%s --data-dir %s", command, restored)
	for _, m := range s.Members {
		testkit.Must(s.t, os.Rename(filepath.Join(restored, m.Name), m.Dir))
	}
}

// lostAfter returns the number of writes that a rollback to a revision has lost, and the period in which they were acknowledged. It uses
// neither receipts nor the store's history: the rollback is the longest time in which no member responded, up to the first write that reused
// a revision. A later silence can be longer, because a restored etcd holds requests with old tokens until they time out.
func lostAfter(h *history.History, revision int64) (writes int, period time.Duration) {
	served := slices.DeleteFunc(slices.Clone(h.Ops), func(op history.Op) bool { return op.Outcome != history.OK })
	changed := func(op history.Op) bool { return op.Kind == history.Put || op.Applied }
	before, longest := 0, time.Duration(0)
	var newest history.Op // the write with the highest revision
	for i := 1; i < len(served); i++ {
		op := served[i]
		if silence := op.End - served[i-1].End; silence > longest {
			before, longest = i, silence
		}
		if changed(op) && op.Revision > newest.Revision {
			newest = op
		} else if changed(op) && op.Begin > newest.End {
			break
		}
	}
	lost := slices.DeleteFunc(served[:before], func(op history.Op) bool { return !changed(op) || op.Revision <= revision })
	if len(lost) == 0 {
		return 0, 0
	}
	return len(lost), lost[len(lost)-1].End - lost[0].End
}
