package lifecycle

import (
	"context"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// The takeover in docs/migrate-from-etcd.md.

// The ways in which the operator ends etcd.
const (
	stopAll    = "after stopping all members"
	killAll    = "after killing all members"
	oneAtATime = "one member at a time"
)

// takeOver migrates the cluster back to etcd, and then replaces etcd in place under load. The detour gives etcd the members, users and
// certificates of the earlier steps, wherever the step is in the plan. The workload's history begins on etcd and continues on QuorumKV.
//
// The mistakes are a power failure right after the takeover, a member that is killed during it, and an etcd that is started afterwards.
var takeOver = kind{
	name:     "take-over",
	mistakes: []mistake{twice, interrupted, wrongDirectory},
	weight:   func(m *model) int { return weightIf(m.upToDate(), 3) },
	plan: func(m *model, c *choices) func(*run) {
		order, how, crashAfter := pickSome(c, len(m.members), m.members), pick(c, stopAll, killAll, oneAtATime), 1+c.IntN(8)
		c.describe("from etcd on %v, %s", order, how)
		m.derive(m.members, m.contents)
		m.compression = true
		return func(r *run) {
			members := r.machinesNamed(order)
			r.stopWorkload()
			if backup := r.backups.process; backup != nil {
				backup.End(unix.SIGTERM)
				r.backups.command = command{} // reconfigureBackup starts it again after the step
			}
			r.migrateBack(members)
			r.startWorkload()
			defer r.workload.recordFault(c.step.String())()
			checkLeadersAgain := r.workload.ignoreLeaders()
			r.checkWorkload(members)
			ids := map[*machine]string{}
			for _, m := range members {
				ids[m] = r.memberID(m)
				r.commitEtcdBackend(m)
			}
			r.writeProbe(members[0]) // a write that is probably only in the WAL

			switch how {
			case stopAll:
				r.stopTogether(members)
			case killAll:
				r.crash(members...)
			}
			for i, m := range members {
				if how == oneAtATime {
					r.stop(m)
				}
				m.server = r.current.Server
				if c.mistake == interrupted && i == len(members)-1 {
					r.interruptStart(m, crashAfter, 2*time.Second)
				}
				r.launch(m)
				m.mustRun = true
			}
			checkLeadersAgain()
			r.awaitServing(members...)
			r.checkNewClusterID(members[0])
			for _, m := range members {
				r.checkMemberID(m, ids[m])
			}

			switch c.mistake {
			case twice:
				r.checkCompression() // it stays disabled if all members restart before they have enabled it
				r.crash(members...)
				r.start(members...)
			case wrongDirectory:
				r.rollingRestart(members[:1], func(m *machine) {
					r.installEtcd(m)
					r.checkRefusesToStart(m, "runs etcd again after the takeover")
					m.server = r.current.Server
				})
			}
		}
	},
}

// migrateBack replaces the members by etcd, restored from a snapshot. The writers are stopped, so the revisions need no bump.
func (r *run) migrateBack(members []*machine) {
	file := r.freshPath("quorumkv.db")
	r.ctl("snapshot", "save", file)
	keys := r.read(members[0], "", r.snapshotRevision(file))
	r.stop(members...)
	for _, m := range members {
		r.provision(m, bootstrap{initialCluster: members})
		r.installEtcd(m)
		result := cluster.Run(r.t, cluster.Etcdutl(r.t), []string{"snapshot", "restore", file, "--data-dir=" + m.dataDir, "--name=" + m.name,
			"--initial-advertise-peer-urls=" + m.peerURL(), "--initial-cluster=" + m.initialCluster(members)}, timeout)
		if result.Code != 0 {
			r.failf(Procedure, "etcdutl snapshot restore for %s exited with code %d:\n%s", m, result.Code, result.Stderr)
		}
	}
	r.clusterID = 0
	r.start(members...)
	r.checkRestored(keys)
}

// commitEtcdBackend makes an etcd member write its database, as a side effect of Hash. Clients that had not logged in yet have left
// denied writes in the WAL, and a takeover refuses to replay those.
func (r *run) commitEtcdBackend(m *machine) {
	r.writeProbe(m)
	r.eventually(Available, m.name+" commits its database", func(ctx context.Context) error {
		_, err := m.admin.Hash(ctx, &pb.HashRequest{})
		return err
	})
}

// stopTogether sends SIGTERM to all members before it waits, because etcd takes seven seconds to stop while clients watch.
func (r *run) stopTogether(members []*machine) {
	r.checkProcesses()
	for _, m := range members {
		r.operator.record("send SIGTERM to %s", m)
		m.mustRun = false
		m.process.Signal(unix.SIGTERM)
	}
	for _, m := range members {
		m.process.AwaitExit(timeout)
	}
}
