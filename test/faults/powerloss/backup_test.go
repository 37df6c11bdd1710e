package powerloss

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"filippo.io/age"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// startSource starts a cluster with data, which never loses power.
func (r *rig) startSource() *cluster.Cluster {
	source := cluster.Start(r.t, cluster.Config{Nodes: 1, Program: r.Program, InMemory: true})
	r.putTo(source.Client(), 50)
	return source
}

func (r *rig) save(source *cluster.Cluster, file string) {
	r.sh("quorumctl --endpoints %s snapshot save %s", source.Endpoints()[0], file)
}

// restoreFlags describes the members to "snapshot restore".
func (r *rig) restoreFlags() string {
	var members []string
	for _, n := range r.Nodes {
		members = append(members, n.Name+"="+n.PeerURL())
	}
	flags := "--initial-cluster " + strings.Join(members, ",")
	if len(members) == 1 {
		flags += " --name n1 --initial-advertise-peer-urls " + r.Nodes[0].PeerURL()
	}
	return flags
}

// copiedRestore is the manual's restore: the directories are created elsewhere, and copied to the members.
func copiedRestore(r *rig) {
	r.save(r.startSource(), "saved.db")
	r.restoreAndCopy("saved.db")
}

func (r *rig) restoreAndCopy(backup string) {
	target := "restored"
	if len(r.Nodes) == 1 {
		target += "/n1"
	}
	r.sh("quorumctl snapshot restore %s --data-dir %s %s", backup, target, r.restoreFlags())
	for _, n := range r.Nodes {
		r.sh("mkdir -m 700 %s/data; cp -r restored/%[1]s/* %[1]s/data", n.Name)
	}
	r.resume()
}

// pointInTime undoes the deletion of all keys.
func pointInTime(r *rig) {
	source := r.startSource()
	running := r.startBackup(source, "backup")
	running.catchUp()
	r.putTo(source.Client(), 20)
	running.catchUp()
	good := time.Now().Truncate(time.Second).Add(time.Second)
	testkit.Eventually(r.t, "the second to restore is over", func() bool { return time.Since(good) > time.Second })
	r.sh("quorumctl --endpoints %s del --prefix key/", source.Endpoints()[0])
	running.catchUp()
	running.End(unix.SIGTERM)
	r.restoreAndCopy("backup --time " + good.Format(time.RFC3339))
}

// restore allows an interrupted restore to leave nothing, or a directory that is refused. A member must never serve a part of the data.
func restore(r *rig, tool string) {
	r.save(r.startSource(), "saved.db")
	r.begin()
	r.sh("%s snapshot restore saved.db --data-dir n1/data %s", tool, r.restoreFlags())
	finished := time.Now()
	r.start()
	r.put(3)
	refusal := regexp.MustCompile("interrupted|unfinished|did not finish")
	r.check = func(cut time.Time) error {
		if cut.Before(finished) && !r.exists("n1/data/*") {
			return nil
		}
		err := r.checkMembers(cut)
		if err != nil && cut.Before(finished) && !r.Nodes[0].Running() && refusal.MatchString(err.Error()) {
			return nil
		}
		return err
	}
}

// checkRestore restores a backup, which must have the writes that were acknowledged before the given time.
func (r *rig) checkRestore(backup string, upTo time.Time) error {
	defer r.KillAll()
	r.sh("rm -rf restored; quorumctl snapshot restore %s --data-dir restored %s", backup, r.restoreFlags())
	r.Nodes[0].Set("--data-dir=restored", "--disk-ballast-bytes=0")
	return r.checkMembers(upTo)
}

// backedUp records that the writes since the previous call are guaranteed only from now on, because a backup has reported them.
func (r *rig) backedUp(previous time.Time) time.Time {
	now := time.Now()
	for i := range r.acks {
		if r.acks[i].at.After(previous) {
			r.acks[i].at = now
		}
	}
	return now
}

// snapshotSave replaces one file repeatedly.
func snapshotSave(r *rig) {
	source := r.startSource()
	r.begin()
	var saved time.Time
	for range 5 {
		r.putTo(source.Client(), 10)
		r.save(source, "n1/saved.db")
		saved = r.backedUp(saved)
	}
	r.check = func(cut time.Time) error {
		if cut.Before(r.acks[0].at) && !r.exists("n1/saved.db") {
			return nil
		}
		return r.checkRestore("n1/saved.db", cut)
	}
}

// backup cuts the power of the backup host. The backup must restore what its metrics have reported, and catch up when it runs again.
func backup(r *rig, encrypted bool) {
	source := r.startSource()
	write, read := "n1/backup", "n1/backup"
	if encrypted {
		//lint:ignore SA1019 existing backups use X25519 keys
		identity, err := age.GenerateX25519Identity()
		testkit.Must(r.t, err)
		testkit.Must(r.t, os.WriteFile(r.path("key"), []byte(identity.String()), 0o600))
		write += " --interval 1s --history-key-file n1/history.key --recipient " + identity.Recipient().String()
		read += " --identity key"
	}
	r.begin()
	running := r.startBackup(source, write)
	var reported time.Time
	for range 5 {
		r.putTo(source.Client(), 10)
		running.catchUp()
		reported = r.backedUp(reported)
	}
	running.End(unix.SIGKILL)
	r.check = func(cut time.Time) error {
		if cut.After(r.acks[0].at) {
			if err := r.checkRestore(read, cut); err != nil {
				return err
			}
		}
		if *quick { // a restarted backup can wait half a minute for its predecessor
			return nil
		}
		running := r.startBackup(source, write)
		running.catchUp()
		running.End(unix.SIGTERM)
		if status := r.sh("quorumctl backup status %s", read); strings.Contains(status, "DAMAGED") {
			return fmt.Errorf("backup status:\n%s", status)
		}
		return r.checkRestore(read, time.Now())
	}
}

// backupRun is the process of a continuous backup.
type backupRun struct {
	*cluster.Command
	t       *testing.T
	source  *cluster.Cluster
	metrics string
}

func (r *rig) startBackup(source *cluster.Cluster, to string) backupRun {
	metrics := fmt.Sprint("127.0.0.1:", cluster.ReservePort(r.t))
	command := r.background("quorumctl --endpoints %s backup run --listen-metrics %s --to %s", source.Endpoints()[0], metrics, to)
	return backupRun{command, r.t, source, metrics}
}

// catchUp waits until the backup reports that it has all writes of its source.
func (b backupRun) catchUp() {
	complete := fmt.Sprintf("\nquorumkv_backup_complete_revision %d\n", b.source.Revision(0))
	testkit.Eventually(b.t, "the backup catches up", func() bool {
		if !b.Running() {
			b.t.Fatalf("the backup has exited:\n%s", strings.Join(b.Lines(), "\n"))
		}
		return strings.Contains(scrape(b.metrics), complete)
	})
}

// scrape returns the metrics at an address, or "".
func scrape(address string) string {
	response, err := (&http.Client{Timeout: testkit.Timeout}).Get("http://" + address + "/metrics")
	if err != nil {
		return ""
	}
	defer response.Body.Close()
	body, _ := io.ReadAll(response.Body)
	return string(body)
}
