package lifecycle

import (
	"os"
	"path/filepath"
	"slices"
	"time"
)

// The steps of restoring, as in docs/backup-restore.md.

// restoreSnapshot goes back to the snapshot: later keys, users and passwords are gone, and deleted ones return.
var restoreSnapshot = kind{
	name:     "restore-snapshot",
	mistakes: restoreMistakes,
	weight:   func(m *model) int { return weightIf(m.snapshot != nil && !m.onEtcd, 4) },
	plan: func(m *model, c *choices) func(*run) {
		how := planRestore(m, c, *m.snapshot)
		return func(r *run) {
			r.stopWorkload()
			r.restore(r.path(snapshotFile), r.backups.snapshot, how)
		}
	},
}

// restoreBackup restores the newest state of the continuous backup, which must lose nothing that "backup status" has confirmed.
var restoreBackup = kind{
	name:     "restore-backup",
	mistakes: restoreMistakes,
	weight:   func(m *model) int { return weightIf(m.backup, 2+weightIf(m.usersChangedInBackup, 8)) },
	plan: func(m *model, c *choices) func(*run) {
		usersChanged := m.usersChangedInBackup
		how := planRestore(m, c, m.contents)
		if usersChanged {
			c.scenarios = append(c.scenarios, usersChangedDuringBackup)
			c.describe(", after users have changed")
		}
		return func(r *run) {
			r.stopWorkload()
			m := r.members()[0]
			revision := r.writeProbe(m)
			r.restore(r.awaitBackup(revision, r.backups.usersChanged), r.read(m, "", revision), how)
		}
	},
}

var restoreMistakes = []mistake{twice, interrupted, wrongDirectory}

// restoring says how a new cluster is made from a backup.
type restoring struct {
	mistake        mistake
	delay          time.Duration
	exactRevisions bool
}

func planRestore(m *model, c *choices, restored contents) restoring {
	size := pick(c, 1, 3, 3)
	if c.mistake == wrongDirectory {
		size = 3
	}
	members := slices.Sorted(slices.Values(append(without(m.members, etcdMachine), m.spare()...)[:size]))
	if m.onPreviousRelease() {
		m.outdated = slices.Clone(members)
	} else {
		m.outdated = nil // a restore completes an unfinished upgrade
	}
	m.derive(members, restored)
	m.compression = true
	c.scenarios = append(c.scenarios, restoredCluster)
	c.describe("to %v", members)
	return restoring{mistake: c.mistake, delay: c.delay()}
}

func restoreCommand(source, target string, members []*machine) command {
	args := []string{"snapshot", "restore", source, "--data-dir=" + target}
	if m := members[0]; len(members) == 1 {
		return offline(append(args, "--name="+m.name, "--initial-advertise-peer-urls="+m.peerURL())...)
	}
	return offline(append(args, "--initial-cluster="+members[0].initialCluster(members))...)
}

// restore replaces the cluster by the members of the model, made from a snapshot file or a backup folder with the given keys.
func (r *run) restore(source string, keys keyspace, how restoring) {
	for _, m := range r.members() {
		if m.name != etcdMachine { // etcd keeps running until the migration is verified
			r.stop(m)
		}
		m.inService.Store(false)
	}
	members := r.machinesNamed(r.model.members)
	for _, m := range members {
		var b bootstrap
		if len(members) > 1 {
			b.initialCluster = members
		}
		r.provision(m, b)
	}

	target := r.freshPath("restored")
	restore := restoreCommand(source, target, members)
	if how.exactRevisions {
		restore.args = append(restore.args, "--exact-revisions")
	}
	made := []string{target}
	if len(members) > 1 {
		made = nil
		for _, m := range members {
			made = append(made, filepath.Join(target, m.name))
		}
	}
	r.makeDirectories(restore, target, made, how.mistake, how.delay)
	for i, m := range members {
		if how.mistake == wrongDirectory && i == 0 { // scp -r copies into a target that exists
			r.must(os.CopyFS(filepath.Join(m.dataDir, m.name), os.DirFS(made[i])))
			r.checkRefusesToStart(m, "has its restored directory one level too deep")
			r.wipe(m)
		}
		r.must(os.Rename(made[i], m.dataDir))
	}

	r.clusterID = 0
	r.operator.root.setLogin(login{rootUser, r.model.rootPassword()})
	r.start(members...)
	r.checkUsers(members[0])
	r.checkRestored(keys)
	if !how.exactRevisions {
		r.checkRevisionsBumped()
	}
}

// makeDirectories runs a command that creates data directories at or below a target. A repetition must not overwrite them. After an
// interruption, the operator trusts directories that have their final names, and otherwise deletes the remains and starts over.
func (r *run) makeDirectories(c command, target string, made []string, m mistake, delay time.Duration) {
	if m == interrupted {
		r.interrupt(c, exists(target+"*"), delay)
		if !slices.ContainsFunc(made, func(dir string) bool { return !exists(dir)() }) || r.try(c).Code == 0 {
			return
		}
		r.must(os.RemoveAll(filepath.Dir(target)))
		r.must(os.Mkdir(filepath.Dir(target), 0o700))
	}
	r.succeed(c)
	if m == twice {
		r.refused(c)
	}
}
