package skewed

import (
	"cmp"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var seedList = flag.String("seeds", "1..8", "the seeds of the histories")

func TestRoundTrip(t *testing.T) {
	seeds, err := testkit.ParseSeeds(*seedList)
	testkit.Must(t, err)
	for _, seed := range seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			history := Draw(seed, Small)
			t.Logf("to repeat: go test -C test -count=1 ./e2e/skewed -seeds=%d\n%v", seed, history)
			ctx, cancel := context.WithTimeout(t.Context(), 3*testkit.Timeout)
			defer cancel()
			r := &roundTrip{t: t, ctx: ctx, dir: t.TempDir(), config: configOf(t, seed)}
			r.run(history)
		})
	}
}

// configOf gives half of the seeds a short Raft log, so that a new member needs a snapshot.
func configOf(t *testing.T, seed uint64) cluster.Config {
	config := cluster.Config{Nodes: 1, Program: cluster.QuorumKV(t), InMemory: true, Flags: []string{"--disk-ballast-bytes=-1"}}
	if seed%2 == 0 {
		config.Flags = append(config.Flags, "--snapshot-count=2", "--snapshot-catchup-entries=1")
	}
	return config
}

// roundTrip takes the result of a history through every way in which a member reads or writes all its data. The cluster has one member until
// the last steps, so that no peer can repair what that member gets wrong.
type roundTrip struct {
	t       *testing.T
	ctx     context.Context
	dir     string
	config  cluster.Config
	cluster *cluster.Cluster
	want    contents
}

func (r *roundTrip) run(history History) {
	t := r.t
	r.cluster = cluster.Start(t, r.config)
	member, client := r.cluster.Nodes[0], r.cluster.Client(0)
	chains, snapshot := filepath.Join(r.dir, "chains"), filepath.Join(r.dir, "snapshot.db")
	finishBackup := r.startBackup(chains)

	result, err := history.Play(r.ctx, client)
	t.Logf("%+v", result)
	testkit.Must(t, err)
	r.want = readContents(r.ctx, t, client)
	finishBackup()

	member.Kill()
	member.Restart()
	r.expectContents("a replay", r.cluster, 0)

	_, err = client.Compact(r.ctx, cmp.Or(result.Busiest, result.Newest), clientv3.WithCompactPhysical())
	testkit.Must(t, err)
	r.expectContents("the compaction", r.cluster, 0)

	member.Kill()
	r.quorumctl("check", "files", member.Dir)
	member.Restart()
	r.expectContents("a restart", r.cluster, 0)

	_, err = client.Defragment(r.ctx, member.ClientURL())
	testkit.Must(t, err)
	r.expectContents("the defragmentation", r.cluster, 0)
	r.quorumctl("snapshot", "save", snapshot)

	r.addMember()
	r.expectContents("a join", r.cluster, 1)
	r.cluster.AwaitEqual()
	r.cluster.KillAll()

	r.expectContents("the restore of a snapshot", r.restore(snapshot), 0)
	// A continuous backup learns of leases from their keys.
	if d := difference(readContents(r.ctx, t, r.restore(chains).Client(0)).data, r.want.data); d != "" {
		t.Fatalf("after the restore of a continuous backup: %s", d)
	}
}

func (r *roundTrip) expectContents(step string, c *cluster.Cluster, member int) {
	r.t.Helper()
	client := c.Client(member)
	client.ActiveConnection().ResetConnectBackoff()
	got := readContents(r.ctx, r.t, client)
	if d := cmp.Or(difference(got.data, r.want.data), difference(got.idleLeases, r.want.idleLeases)); d != "" {
		r.t.Fatalf("after %s: %s", step, d)
	}
	// A member that rejects its state file may be able to rebuild it from its WAL.
	if log := strings.Join(c.Nodes[member].Log(100), "\n"); strings.Contains(log, backend.ErrDamaged.Error()) {
		r.t.Fatalf("after %s, the member reports corruption", step)
	}
}

func (r *roundTrip) quorumctl(args ...string) (stdout string) {
	r.t.Helper()
	args = append([]string{"QUORUMCTL_ENDPOINTS=" + r.cluster.Nodes[0].ClientURL(), cluster.Quorumctl(r.t)}, args...)
	result := cluster.Run(r.t, "env", args, testkit.Timeout)
	if result.Code != 0 {
		r.t.Fatalf("%q: exit code %d\n%s%s", args, result.Code, result.Stdout, result.Stderr)
	}
	return result.Stdout
}

// startBackup starts a continuous backup. finish stops it once it has everything that was written before that call.
func (r *roundTrip) startBackup(dir string) (finish func()) {
	run := cluster.Background(r.t, cluster.Quorumctl(r.t), []string{"--endpoints", r.cluster.Nodes[0].ClientURL(), "backup", "run", "--to", dir})
	run.AwaitLine("is up to date", testkit.Timeout)
	return func() {
		written := time.Now()
		for range time.Tick(time.Second) {
			var status struct {
				Clusters []struct {
					Until time.Time `json:"complete_until"`
				}
			}
			// The command fails once the backup is a minute behind.
			testkit.Must(r.t, json.Unmarshal([]byte(r.quorumctl("backup", "status", dir, "--quick", "-w", "json")), &status))
			if status.Clusters[0].Until.After(written) {
				break
			}
		}
		if code, output := run.End(unix.SIGTERM); code != 0 {
			r.t.Fatalf("the backup has exit code %d\n%s", code, output)
		}
	}
}

func (r *roundTrip) addMember() {
	first, second := r.cluster.Nodes[0], r.cluster.Add("--initial-cluster-state=existing")
	second.Set(fmt.Sprintf("--initial-cluster=%s=%s,%s=%s", first.Name, first.PeerURL(), second.Name, second.PeerURL()))
	_, err := r.cluster.Client(0).MemberAdd(r.ctx, []string{second.PeerURL()})
	testkit.Must(r.t, err)
	second.Start()
	second.AwaitReady()
}

func (r *roundTrip) restore(backup string) *cluster.Cluster {
	c := cluster.New(r.t, r.config)
	n := c.Nodes[0]
	r.quorumctl("snapshot", "restore", backup, "--exact-revisions", "--data-dir", n.Dir, "--name", n.Name, "--initial-advertise-peer-urls", n.PeerURL())
	c.StartAll()
	return c
}
