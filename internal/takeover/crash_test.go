package takeover

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"path"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// crashEverywhere stops run before each of its file operations in turn, by a kill and by power cuts. It stops the next run at a random
// operation too, and lets the third one finish. check runs after each crash, and finished at the end. The seeds are fixed.
func crashEverywhere(t *testing.T, create func(*rand.Rand) *machine, run func(*machine) error, check, finished func(*machine)) {
	const images = 4
	for op := 1; ; op++ {
		for image := range images {
			r := rand.New(rand.NewPCG(uint64(op), uint64(image)))
			m := create(r)
			var crashes []int
			for _, at := range []int{op, 1 + r.IntN(2*op), 0} { // there is no operation 0
				crashed, err := m.crashAt(at, func() error { return run(m) })
				if err != nil {
					t.Fatalf("image %d, after crashes before operations %v: %v", image, crashes, err)
				}
				if !crashed && len(crashes) == 0 {
					t.Logf("crashed before each of %d operations", op-1)
					finished(m)
					return
				}
				crashes = append(crashes, at)
				m.kill(image > 0 && (len(crashes) > 1 || image > 1))
				check(m)
			}
			finished(m)
		}
	}
}

// runSwitch takes a machine through its switch, as the only voter or as the follower of member 2.
func runSwitch(m *machine) error {
	if err := m.start(); err != nil || m.attempt == nil {
		return err
	}
	if len(m.voters) == 1 {
		if err := m.attempt.decideAlone(m.voters[0], false); err != nil {
			return err
		}
		return m.serve()
	}
	winner := m.attempt.offer
	winner.MemberID = 2
	d := newDecision(winner, m.voters, []Offer{m.attempt.offer, winner})
	d.Base = Position{Term: 1, Index: 2}
	return m.step([]reply{{peer: m.voters[1], Status: Status{Decision: &d}}})
}

func TestCrashDuringTheSwitch(t *testing.T) {
	for _, voters := range []int{1, 2} {
		for _, separateWAL := range []bool{false, true} {
			t.Run(fmt.Sprintf("voters=%d,wal-dir=%t", voters, separateWAL), func(t *testing.T) {
				create := func(r *rand.Rand) *machine {
					m := newMachine(t, r, 1, voters, separateWAL).withEtcd()
					m.etcdWrites(etcdLog{Terms: []uint64{1, 2}, Commit: 1})
					m.etcdWrites(etcdLog{Terms: []uint64{1, 2, 2}, Commit: 2})
					return m
				}
				check := func(m *machine) {
					if fresh, waiting := m.etcdCanServe(false), m.etcdCanServe(true); (fresh || waiting) && m.switched() {
						t.Fatal("both etcd and QuorumKV can serve")
					}
				}
				crashEverywhere(t, create, runSwitch, check, func(m *machine) {
					m.must(m.start())
					if m.decision == nil {
						t.Fatal("the finished switch was not durable")
					}
					if !separateWAL {
						m.rollBack()
						return
					}
					own, _ := m.decision.offerOf(m.id)
					m.must(rename(m.data(), datadir.EtcdBackup, "old"), env.MakeDir(m.fs, "rollback"), m.fs.Rename("data/old", "rollback/member"))
					m.must(m.checkEtcdFiles(env.Sub(m.fs, "rollback"), m.fs, path.Join(m.walDir(), separateWALBackup(own.Incarnation))))
				})
			})
		}
	}
}

// A restored member has no other copy of its data, so it must still be able to win after it has begun to follow.
func TestCrashAfterARestore(t *testing.T) { withAndWithoutOverlay(t, testCrashAfterARestore) }

// withAndWithoutOverlay runs a test that passes each new machine to prepare.
func withAndWithoutOverlay(t *testing.T, test func(t *testing.T, prepare func(*machine))) {
	t.Run("plain", func(t *testing.T) { test(t, func(*machine) {}) })
	t.Run("overlay", func(t *testing.T) { test(t, func(m *machine) { m.bake("") }) })
}

func testCrashAfterARestore(t *testing.T, prepare func(*machine)) {
	create := func(r *rand.Rand) *machine {
		m := newMachine(t, r, 1, 2, false)
		m.must(Restore(m.data(), Restored{ClusterID: etcdClusterID, MemberID: 1, Voters: m.voters, SnapshotHash: []byte{1}},
			func(to env.FS) error { return writeLog(to, modelState, etcdLog{Terms: []uint64{1, 1}}) }))
		prepare(m)
		return m
	}
	check := func(m *machine) {
		if m.etcdCanServe(true) {
			t.Fatal("etcd can serve")
		}
		if !m.switched() {
			other := *m
			other.fs = m.fs.CrashClone(m.rand, "")
			committed := len(m.fs.PeekDir("data/"+datadir.IncomingMember)) > 0
			if other.must(other.start()); !committed {
				other.must(other.attempt.decideAlone(m.voters[0], true))
			}
			other.must(other.serve())
		}
	}
	crashEverywhere(t, create, runSwitch, check, func(m *machine) { m.must(m.serve()) })
}

func TestCrashDuringForceNewCluster(t *testing.T) {
	withAndWithoutOverlay(t, testCrashDuringForceNewCluster)
}

func testCrashDuringForceNewCluster(t *testing.T, prepare func(*machine)) {
	const oldCluster, newCluster = 1, 2
	build := func(m *machine, cluster uint64) func(env.FS) error {
		return func(to env.FS) error {
			d := Decision{Format: format, ClusterID: cluster, Forced: cluster == newCluster, Winner: 1, Members: []apply.Member{m.voters[0]}}
			m.must(storeDecision(to, d), writeLog(to, modelState, etcdLog{}))
			return d.cluster().Complete(to, 1, d.base(), 1, m.rand)
		}
	}
	clusterIn := func(m *machine, dir string) uint64 {
		id, _ := wal.LoadIdentity(env.Sub(m.data(), dir)) // 0 without one
		return id.ClusterID
	}
	for name, dir := range map[string]string{"flat": "", "nested": datadir.Member} {
		t.Run(name, func(t *testing.T) {
			create := func(r *rand.Rand) *machine {
				m := newMachine(t, r, 1, 1, false)
				if dir == "" {
					m.must(env.WriteFile(m.data(), datadir.Etcd, []byte("text")))
				} else {
					m.must(env.MakeDir(m.data(), dir), datadir.WriteMarkers(m.data()))
				}
				m.must(build(m, oldCluster)(env.Sub(m.data(), dir)))
				prepare(m)
				return m
			}
			unreplaced := func(m *machine) bool {
				return clusterIn(m, dir) == oldCluster && len(m.fs.PeekDir("data/"+datadir.OutgoingMember)) == 0
			}
			run := func(m *machine) (err error) {
				switch d := m.disk(); {
				case !unreplaced(m):
				case dir == "":
					m.must(env.RemoveAll(d.data, datadir.NewRoot))
					err = d.replaceFlat(build(m, newCluster))
				default:
					m.must(d.tidy())
					err = d.replaceNested(build(m, newCluster))
				}
				if err != nil {
					return err
				}
				return m.start()
			}
			check := func(m *machine) {
				if layout, err := datadir.Inspect(m.data()); err != nil || layout == datadir.Empty {
					t.Fatalf("layout %d, error %v", layout, err)
				}
				if unreplaced(m) {
					_, err := readLog(env.Sub(m.data(), dir), modelState)
					m.must(err)
				}
			}
			crashEverywhere(t, create, run, check, func(m *machine) {
				forced, err := env.Exists(m.data(), path.Join(datadir.Member, forcedFile))
				_, formerState := readLog(m.data(), path.Join(datadir.Etcd, formerMember, modelState))
				m.must(err, formerState, m.serve())
				if now, former := m.decision.ClusterID, clusterIn(m, "member/"+formerMember); now != newCluster || former != oldCluster || !forced {
					t.Fatalf("the member is in cluster %d, its former files in cluster %d; marked as forced: %t", now, former, forced)
				}
				if m.etcdCanServe(true) {
					t.Fatal("etcd can serve")
				}
			})
		})
	}
}

// The remains of an early crash must not be mistaken for a finished replacement, which would delete the folder "member".
func TestRestoreBesideAnAbandonedReplacement(t *testing.T) {
	m := newMachine(t, rand.New(rand.NewPCG(1, 1)), 1, 1, false)
	m.must(env.MakeDir(m.data(), newRootMember), Restore(m.data(), Restored{ClusterID: etcdClusterID, MemberID: 1, Voters: m.voters},
		func(to env.FS) error { return writeLog(to, modelState, etcdLog{Terms: []uint64{1, 1}}) }))
	m.must(runSwitch(m))
	if m.decision == nil {
		t.Error("the restored member did not start")
	}
}

func TestErrorDuringTheSwitch(t *testing.T) {
	for _, separateWAL := range []bool{false, true} {
		undone, committed := 0, 0
		for op := 1; op <= 300; op++ {
			m := newMachine(t, rand.New(rand.NewPCG(uint64(op), 0)), 1, 1, separateWAL).withEtcd()
			m.etcdWrites(etcdLog{Terms: []uint64{1, 2}, Commit: 1})
			m.must(m.start())
			switch failed, err := m.failAt(op, func() error { return m.attempt.decideAlone(m.voters[0], false) }); {
			case !failed:
				m.must(err)
			case m.switched():
				committed++
			default:
				undone++
			}
			m.kill(false)
			m.must(runSwitch(m))
		}
		if undone == 0 || committed == 0 {
			t.Errorf("%d errors came before the committing rename, and %d after it", undone, committed)
		}
	}
}

// etcd's temporary files move with its data, so that deleting member/etcd removes all old secrets. The operator's files stay.
func TestWhichFilesMove(t *testing.T) {
	m := newMachine(t, rand.New(rand.NewPCG(1, 1)), 1, 1, false).withEtcd()
	moves := map[string]bool{
		"snap/00ff.snap.db": true, "snap/db.tmp.123": true, "snap/tmp456": true, "snap/02-0a.snap.broken": true,
		"wal/0.tmp": true, "wal/00-00.wal.broken": true,
		"snap/backup.db": false, "snap/nightly.snap": false, "snap/tmp-notes": false, "wal/README": false,
	}
	for name := range moves {
		m.must(env.WriteFile(m.data(), path.Join(datadir.Etcd, name), []byte(name)))
	}
	m.must(runSwitch(m))
	for name, want := range moves {
		stayed, _ := env.Exists(m.data(), path.Join(datadir.Etcd, name))
		if moved, _ := env.Exists(m.data(), path.Join(datadir.EtcdBackup, name)); moved != want || stayed == want {
			t.Errorf("%s: moved %t, stayed %t", name, moved, stayed)
		}
	}
}

// Earlier releases moved every file *.db, and a crash may have left one in the unfinished backup.
func TestUndoOfAnEarlierRelease(t *testing.T) {
	m := newMachine(t, rand.New(rand.NewPCG(1, 1)), 1, 1, false).withEtcd()
	m.must(m.start(), env.MakeDir(m.data(), backupSnap), env.WriteFile(m.data(), backupSnap+"/backup.db", nil), m.start())
	if back, err := env.Exists(m.data(), etcdSnap+"/backup.db"); !back {
		t.Errorf("the file was not put back: %v", err)
	}
}

func TestFileSystemWithoutLinks(t *testing.T) {
	m := newMachine(t, rand.New(rand.NewPCG(1, 1)), 1, 1, true).withEtcd()
	type withoutLinks struct{ env.FS }
	data, wal := m.data(), m.disk().separateWAL
	before := m.fs.Fingerprint(func(string) bool { return false })
	m.must(newEtcdFiles(data, wal, 0).tryLinks())
	for _, f := range []etcdFiles{newEtcdFiles(withoutLinks{data}, wal, 0), newEtcdFiles(data, withoutLinks{wal}, 0)} {
		if err := f.tryLinks(); !errors.Is(err, ErrRefused) {
			t.Errorf("got %v", err)
		}
	}
	if m.fs.Fingerprint(func(string) bool { return false }) != before {
		t.Error("the files have changed")
	}
}
