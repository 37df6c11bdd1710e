package takeover

import (
	"errors"
	"path/filepath"
	"testing"

	"go.etcd.io/bbolt"
)

// The member that would win the takeover has lost a user, so the whole cluster would lose it.
func TestDivergedUsers(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3})
	must(t, errOf(s.Client().UserAdd(deadline(t), "lost", password)))
	s.put(0, "first")
	s.expectKeys("first")
	odd := s.byID()[2]
	odd.Stop()
	db, err := bbolt.Open(filepath.Join(odd.Dir, "member/snap/db"), 0, nil)
	must(t, err)
	must(t, errors.Join(db.Update(func(tx *bbolt.Tx) error { return tx.Bucket([]byte("authUsers")).Delete([]byte("lost")) }), db.Close()))
	odd.Restart()
	s.put(0, "second")
	s.expectKeys("first", "second")
	s.expectNoTakeover(odd, "have different users")
}

// A member that has only missed a change of the users has not diverged.
func TestMemberLagsBehindANewUser(t *testing.T) {
	t.Parallel()
	s := startEtcd(t, shape{nodes: 3})
	leader, lagging := s.Leader(), s.Followers()[0]
	s.put(leader, "first")
	s.expectKeys("first")
	s.Nodes[lagging].Stop()
	must(t, errOf(s.connect("root", leader).UserAdd(deadline(t), "new", password)))
	s.put(leader, "second")
	s.expectKeys("first", "second")
	s.StopAll()
	s.takeOver()
	s.expectKeys("first", "second")
	must(t, errOf(s.connect("root", lagging).UserGet(deadline(t), "new")))
}
