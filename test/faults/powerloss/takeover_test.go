package powerloss

import (
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// startEtcd starts etcd and writes to it. The next start is QuorumKV's.
func (r *rig) startEtcd(flags ...string) {
	r.use(cluster.Etcd(r.t))
	r.start(append(flags, "--snapshot-count=30")...)
	r.put(70)
	r.use(r.Program)
}

func takeover(r *rig) {
	r.startEtcd()
	r.KillAll()
	r.begin()
	r.start()
	r.put(3)
}

// abandonedTakeover first starts etcd after the cut, which must exit or have all writes.
func abandonedTakeover(r *rig) {
	takeover(r)
	r.check = func(cut time.Time) error {
		r.use(cluster.Etcd(r.t))
		if r.tryStart() == nil || r.Nodes[0].Running() {
			if err := r.verify(r.Client(0), cut); err != nil {
				return err
			}
		}
		r.KillAll()
		r.use(r.Program)
		return r.checkMembers(cut)
	}
}

// takeoverRollback moves etcd's WAL to another disk just before the takeover. After the cut, the manual's rollback must still work.
func takeoverRollback(r *rig) {
	r.addDisk("fast")
	r.startEtcd("--wal-dir=wal")
	r.KillAll()
	r.sh("mv wal fast/wal")
	r.start("--wal-dir=fast/wal")
	r.begin()
	r.put(10)
	rollback := testkit.ShellBlocks(r.t, "../../../docs/migrate-from-etcd.md", "Roll back a takeover")[1]
	r.check = func(cut time.Time) error {
		r.use(r.Program)
		if err := r.checkMembers(cut); err != nil {
			return err
		}
		r.KillAll()
		r.sh("WAL=$PWD/fast/wal; cd n1/data\n%s", rollback)
		r.use(cluster.Etcd(r.t))
		if err := r.tryStart(); err != nil {
			return err
		}
		return r.verify(r.Client(0), r.began)
	}
}

// etcdLosesPower lets QuorumKV take over what a cut leaves of etcd's files.
func etcdLosesPower(r *rig) {
	r.startEtcd()
	r.begin()
	r.underLoad(func() { r.awaitWrites(40) })
}

// backToEtcd cuts the power after the manual's rollback, when etcd has acknowledged new writes.
func backToEtcd(r *rig, separateWAL bool) {
	var flags []string
	blocks := testkit.ShellBlocks(r.t, "../../../docs/migrate-from-etcd.md", "Roll back a takeover")
	rollback := blocks[0]
	if separateWAL {
		r.addDisk("fast")
		flags, rollback = []string{"--wal-dir=fast/wal"}, blocks[1]
	}
	r.startEtcd(flags...)
	r.KillAll()
	r.start()
	r.StopAll()
	r.sh("WAL=$PWD/fast/wal; cd n1/data\n%s", rollback)
	r.resumeEtcd()
}

// resumeEtcd is resume for a procedure that ends with etcd.
func (r *rig) resumeEtcd() {
	r.use(cluster.Etcd(r.t))
	r.resume()
	r.check = func(cut time.Time) error {
		if err := r.tryStart(); err != nil {
			return err
		}
		return r.verify(r.Client(0), cut)
	}
}

// migrateFromEtcd migrates with a snapshot on the same machines, as the procedure for kubeadm does.
func migrateFromEtcd(r *rig) {
	r.startEtcd()
	r.save(r.Cluster, "etcd.db")
	r.KillAll()
	r.onMembers("mv $n/data $n/data.old")
	r.restoreAndCopy("etcd.db")
}

func migrateToEtcd(r *rig) {
	r.save(r.startSource(), "saved.db")
	r.sh("%s snapshot restore saved.db --data-dir n1/data --bump-revision 1000000000 --mark-compacted %s", cluster.Etcdutl(r.t), r.restoreFlags())
	r.resumeEtcd()
}
