package lifecycle

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// The steps of taking backups, as in docs/backup-restore.md.

const (
	snapshotFile = "snapshot.db"
	backupFolder = "backup"
)

// backups is the state of the machine that keeps the backups.
type backups struct {
	// snapshot has all keys at the revision of the snapshot file, as the cluster returned them.
	snapshot keyspace
	// process is the continuous backup, and command its command line.
	process *cluster.Command
	command command
	// usersChanged is when the last change of users was acknowledged.
	usersChanged time.Time
}

// saveSnapshot saves a snapshot under load, over the previous one.
var saveSnapshot = kind{
	name:     "save-snapshot",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return 1 + weightIf(m.snapshot == nil && !m.onEtcd, 3) },
	plan: func(m *model, c *choices) func(*run) {
		saved, replaces, delay := m.contents.clone(), m.snapshot != nil, c.delay()
		m.snapshot = &saved
		c.describe("with %d keys and %d users of the model", len(m.keys), len(m.users))
		return func(r *run) {
			file := r.path(snapshotFile)
			save := r.online("snapshot", "save", file)
			if c.mistake == interrupted {
				r.interrupt(save, exists(file+".part*"), delay/4)
				if replaces || exists(file)() { // a file of that name is always complete
					r.snapshotRevision(file)
				}
			}
			r.perform(save, c.mistake)
			r.backups.snapshot = r.read(r.members()[0], "", r.snapshotRevision(file))
		}
	},
}

// exists returns a condition that holds once a file matches the pattern.
func exists(pattern string) func() bool {
	return func() bool {
		matches, _ := filepath.Glob(pattern) // the patterns are valid
		return len(matches) > 0
	}
}

// snapshotRevision verifies a snapshot file and returns its revision.
func (r *run) snapshotRevision(file string) int64 {
	var status struct{ Revision int64 }
	r.decode(r.succeed(offline("snapshot", "status", file, "-w", "json")), &status)
	return status.Revision
}

// startBackup starts a continuous backup, which runs during all later steps.
var startBackup = kind{
	name:     "start-backup",
	mistakes: []mistake{twice, interrupted},
	weight:   func(m *model) int { return weightIf(!m.backup && !m.onEtcd, 4) },
	plan: func(m *model, c *choices) func(*run) {
		m.backup = true
		delay := c.delay()
		c.describe("of %v", m.members)
		return func(r *run) {
			if c.mistake == interrupted {
				r.interrupt(r.backupCommand(), exists(r.path(backupFolder, "*")), delay)
			}
			r.launchBackup()
			r.awaitBackup(r.writeProbe(r.members()[0]), time.Time{})
			if first := r.backups.process; c.mistake == twice {
				r.launchBackup()
				ctx, cancel := context.WithTimeout(context.Background(), timeout)
				defer cancel()
				yielded := first.Prints(ctx, "in case another run is writing", 1)
				if code, output := first.End(unix.SIGTERM); !yielded || code != 0 {
					r.failf(Procedure, "the first of two backup runs did not wait as a spare until SIGTERM; exit code %d:\n%s", code, output)
				}
			}
		}
	},
}

func (r *run) backupCommand() command { return r.online("backup", "run", "--to", r.path(backupFolder)) }

func (r *run) launchBackup() {
	b := &r.backups
	b.command = r.backupCommand()
	r.operator.record("start %s", b.command)
	b.process = r.background("backup", r.operator.quorumctl, b.command.args)
}

// reconfigureBackup restarts the continuous backup if a step has changed its endpoints, certificate or password.
func (r *run) reconfigureBackup() {
	if b := &r.backups; b.process != nil && !slices.Equal(b.command.args, r.backupCommand().args) {
		b.process.End(unix.SIGTERM)
		r.launchBackup()
	}
}

// awaitBackup waits until "backup status" says that the backup of the current cluster has a revision, and everything up to a time. It
// returns the folder to restore.
func (r *run) awaitBackup(revision int64, completeUntil time.Time) (source string) {
	r.eventually(Procedure, "the continuous backup is up to date", func(context.Context) error {
		if !r.backups.process.Running() {
			r.failf(Procedure, "the continuous backup has exited")
		}
		time.Sleep(10 * pollInterval) // each attempt starts a process and reads the whole backup
		result := r.try(offline("backup", "status", r.path(backupFolder), "-w", "json"))
		if result.Stdout == "" {
			return fmt.Errorf("backup status: %s", result.Stderr)
		}
		var status struct {
			Clusters []struct {
				ID, Chain     string
				CompleteUntil time.Time `json:"complete_until"`
			}
			Chains []struct {
				Name         string
				LastRevision int64 `json:"last_revision"`
			}
		}
		r.decode(result.Stdout, &status)
		for _, c := range status.Clusters {
			for _, chain := range status.Chains {
				if c.ID == fmt.Sprintf("%x", r.clusterID) && chain.Name == c.Chain && chain.LastRevision >= revision &&
					c.CompleteUntil.After(completeUntil) {
					if source = r.path(backupFolder); len(status.Clusters) > 1 {
						source = filepath.Join(source, chain.Name)
					}
					return nil
				}
			}
		}
		return fmt.Errorf("want revision %d of cluster %x, complete until %v: %s", revision, r.clusterID, completeUntil, result.Stdout)
	})
	return source
}
