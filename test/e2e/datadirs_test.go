package e2e

import (
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"hash/fnv"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

var (
	record      = flag.String("record", "", "commit whose fixtures are written into testdata/released")
	recordUsers = flag.Bool("users", false, "the directories that are written have users")
)

// released data directories are kept packed, one archive a cluster, beside a text of what a client found in it. An archive is
// named after the commit that wrote it, except that those named 6b31d9d have the formats of c23e5a7.
const releasedDirs = "testdata/released"

// TestReleasedDataDirectories opens what earlier programs wrote: a member alone and three, stopped by SIGKILL, so that state
// file and log both count. All that a client could read is there, and the cluster takes writes and another restart.
func TestReleasedDataDirectories(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	archives, err := filepath.Glob(filepath.Join(releasedDirs, "*.tar.gz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("find data directories: %v (%d archives)", err, len(archives))
	}
	for _, archive := range archives {
		name := strings.TrimSuffix(filepath.Base(archive), ".tar.gz")
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			want, err := os.ReadFile(filepath.Join(releasedDirs, name+".txt"))
			if err != nil {
				t.Fatal(err)
			}
			c := cluster.New(t, cluster.Config{Nodes: membersOf(name), Movable: true})
			unpack(t, archive, filepath.Dir(c.Nodes[0].Dir))
			for _, start := range []string{"the first start", "a restart"} {
				users := usersIn(t, c.Nodes[0])
				c.StartAll()
				for i := range c.Nodes {
					if diff := cmp.Diff(string(want), contents(t, c, i)+users); diff != "" {
						t.Errorf("%s after %s: -want +got\n%s", c.Nodes[i].Name, start, diff)
					}
				}
				c.KillAll()
			}
			c.StartAll()
			putMany(t, c, 100)
			c.AwaitEqual()
		})
	}
}

// releaseToRecord returns the programs of the commit that -record names, and skips the test without that flag.
func releaseToRecord(t *testing.T) cluster.Release {
	t.Helper()
	if *record == "" {
		t.Skip("-record COMMIT writes the fixtures of a commit")
	}
	old, err := cluster.Released(*record)
	if err != nil {
		t.Fatal(err)
	}
	return old
}

// TestRecordDataDirectories writes the archives, with -record.
func TestRecordDataDirectories(t *testing.T) {
	old := releaseToRecord(t)
	for _, members := range []int{1, 3} {
		name := fmt.Sprintf("%s-%d", *record, members)
		c := cluster.New(t, cluster.Config{Nodes: members, Movable: true, Program: old.Server, Flags: []string{"--corrupt-check-time=1s"}})
		if *recordUsers {
			beginWithUsers(t, c, old.Quorumctl)
		}
		c.StartAll()
		writeHistory(t, c, "first")
		changeMembers(t, c)
		awaitHistoryCheck(t, c)
		c.StopAll() // the state file has all of it
		c.StartAll()
		writeHistory(t, c, "second")
		text := contents(t, c, c.Leader())
		c.KillAll() // the log has the rest
		text += usersIn(t, c.Nodes[0])
		pack(t, filepath.Dir(c.Nodes[0].Dir), filepath.Join(releasedDirs, name+".tar.gz"))
		if err := os.WriteFile(filepath.Join(releasedDirs, name+".txt"), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}

// beginWithUsers gives the members of a cluster directories that a restore has made of a snapshot with two users and a role.
func beginWithUsers(t *testing.T, c *cluster.Cluster, quorumctl string) {
	t.Helper()
	s := fakesnapshot.New()
	for _, one := range []struct {
		bucket, key string
		record      proto.Message
	}{
		{"authUsers", "root", &authpb.User{Name: []byte("root"), Password: []byte("$2a$10$"), Roles: []string{"root"}}},
		{"authUsers", "ann", &authpb.User{Name: []byte("ann"), Roles: []string{"reader"}, Options: &authpb.UserAddOptions{NoPassword: true}}},
		{"authRoles", "reader", &authpb.Role{Name: []byte("reader"), KeyPermission: []*authpb.Permission{{Key: []byte("a"), RangeEnd: []byte("z")}}}},
	} {
		b, err := proto.Marshal(one.record)
		if err != nil {
			t.Fatal(err)
		}
		s[one.bucket][one.key] = b
	}
	s["auth"]["authRevision"] = []byte{0, 0, 0, 0, 0, 0, 0, 7}
	file, folder := filepath.Join(t.TempDir(), "users.db"), filepath.Join(t.TempDir(), "restored")
	if err := s.Write(file); err != nil {
		t.Fatal(err)
	}
	r := cluster.Run(t, quorumctl, []string{"snapshot", "restore", file, "--data-dir", folder, initialCluster(t, c), "--exact-revisions"}, time.Minute)
	if r.Code != 0 || r.TimedOut {
		t.Fatalf("restore: exit code %d\n%s%s", r.Code, r.Stdout, r.Stderr)
	}
	for _, n := range c.Nodes {
		n.Wipe()
		from := folder
		if len(c.Nodes) > 1 {
			from = filepath.Join(folder, n.Name)
		}
		if err := os.Rename(from, n.Dir); err != nil {
			t.Fatal(err)
		}
	}
}

// usersIn says how many users and roles a stopped member has, "" if it has none. Clients cannot ask for them.
func usersIn(t *testing.T, n *cluster.Node) string {
	t.Helper()
	var report struct{ State struct{ Users, Roles int } }
	r := offlineTool(t, 0, "check", "files", n.Dir, "-w", "json")
	if err := json.Unmarshal([]byte(r.Stdout), &report); err != nil {
		t.Fatalf("%v in %s", err, r.Stdout)
	}
	if report.State.Users+report.State.Roles == 0 {
		return ""
	}
	return fmt.Sprintf("users: %d, roles: %d\n", report.State.Users, report.State.Roles)
}

func membersOf(name string) (members int) {
	fmt.Sscanf(name[strings.LastIndex(name, "-")+1:], "%d", &members)
	return members
}

// writeHistory makes one of everything that a state can hold.
func writeHistory(t *testing.T, c *cluster.Cluster, round string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := c.Client()
	must := func(_ any, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	for i := range 300 {
		must(client.Put(ctx, fmt.Sprintf("%s/%03d", round, i%100), strings.Repeat(round, i%7)))
	}
	must(client.Put(ctx, "\x00\xff"+round, string([]byte{0, 1, 0xfe, 0xff})))
	must(client.Put(ctx, "large/"+round, strings.Repeat("0123456789abcdef", 20_000)))
	must(client.Delete(ctx, round+"/01", clientv3.WithPrefix()))
	must(client.Txn(ctx).If(clientv3.Compare(clientv3.Version(round+"/000"), ">", 0)).
		Then(clientv3.OpPut("txn/a", round), clientv3.OpPut("txn/b", round), clientv3.OpDelete(round+"/001")).Commit())
	for i := range 3 {
		lease, err := client.Grant(ctx, int64(1_000_000+i))
		must(lease, err)
		must(client.Put(ctx, fmt.Sprintf("leased/%s/%d", round, i), "", clientv3.WithLease(lease.ID)))
		if i == 2 {
			must(client.Revoke(ctx, lease.ID))
		}
	}
	response, err := client.Get(ctx, "any")
	must(response, err)
	must(client.Compact(ctx, response.Header.Revision-50, clientv3.WithCompactPhysical()))
	must(pb.NewMaintenanceClient(client.ActiveConnection()).Alarm(ctx,
		&pb.AlarmRequest{Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_CORRUPT, MemberID: uint64(len(round))}))
}

// changeMembers adds a member that never starts, and removes it. From then on the directories have the format of a cluster whose members have
// changed. The first builds cannot do it.
func changeMembers(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	added, err := c.Client().MemberAddAsLearner(ctx, []string{"http://127.0.0.1:1"})
	if status.Code(err) == codes.Unimplemented {
		return
	}
	if err == nil {
		_, err = c.Client().MemberRemove(ctx, added.Member.ID)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// awaitHistoryCheck waits until a comparison of histories is in the state. A member alone makes none.
func awaitHistoryCheck(t *testing.T, c *cluster.Cluster) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); len(c.Nodes) > 1; time.Sleep(100 * time.Millisecond) {
		if checks, ok := c.Nodes[c.Leader()].Metric("quorumkv_history_checks_total"); ok && checks > 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("no comparison of histories within a minute")
		}
	}
}

// contents is what a client finds through one node, as text: every key as of every revision that is not compacted, leases,
// alarms, members.
func contents(t *testing.T, c *cluster.Cluster, node int) string {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	client := c.Client(node)
	var out strings.Builder
	c.Revision(node) // waits for a leader
	now, err := client.Get(ctx, "", clientv3.WithFromKey())
	if err != nil {
		t.Fatal(err)
	}
	hash, err := client.HashKV(ctx, c.Nodes[node].ClientURL(), now.Header.Revision)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(&out, "cluster %x, revision %d, compacted at %d, HashKV %d\n", now.Header.ClusterId, now.Header.Revision,
		hash.CompactRevision, hash.Hash)
	for revision := hash.CompactRevision; revision <= now.Header.Revision; revision++ {
		then, err := client.Get(ctx, "", clientv3.WithFromKey(), clientv3.WithRev(revision))
		if err != nil {
			t.Fatal(err)
		}
		sum := fnv.New64a()
		for _, kv := range then.Kvs {
			fmt.Fprintf(sum, "%q=%q %d %d %d %x\n", kv.Key, kv.Value, kv.CreateRevision, kv.ModRevision, kv.Version, kv.Lease)
		}
		fmt.Fprintf(&out, "revision %d: %d keys, digest %016x\n", revision, len(then.Kvs), sum.Sum64())
	}
	leases, err := client.Leases(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, lease := range leases.Leases {
		held, err := client.TimeToLive(ctx, lease.ID, clientv3.WithAttachedKeys())
		if err != nil {
			t.Fatal(err)
		}
		lines = append(lines, fmt.Sprintf("lease %x of %d s with %q", lease.ID, held.GrantedTTL, held.Keys))
	}
	alarms, err := client.AlarmList(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, a := range alarms.Alarms {
		lines = append(lines, fmt.Sprintf("alarm %v of %x", a.Alarm, a.MemberID))
	}
	members, err := client.MemberList(ctx)
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range members.Members {
		lines = append(lines, fmt.Sprintf("member %x %s at %v", m.ID, m.Name, m.PeerURLs))
	}
	slices.Sort(lines)
	return out.String() + strings.Join(lines, "\n") + "\n"
}
