package memorylimit

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	loopingRelease = "f55bf04e"
	crashLoopLimit = 256 << 20
)

// crashLoop is a load that kills loopingRelease, and kills it again at each start. The cluster has one member, so no peer can help.
type crashLoop struct {
	name string
	// load returns a check that every acknowledged write is there.
	load func(*session) (check func(*session))
	// mayNeedMemory says that the release can write a single Raft entry that does not fit. The server log must then name a limit that does.
	mayNeedMemory bool
}

var crashLoops = []crashLoop{
	{name: "crash-loop-grants", load: grantUntilKilled},
	{name: "crash-loop-compaction", load: compactUntilKilled},
	{name: "crash-loop-ignore-value", load: touchUntilKilled, mayNeedMemory: true},
}

var neededLimit = regexp.MustCompile(`raise the memory limit to (\d+) MiB`)

func (l crashLoop) run(t *testing.T, cgroups *cluster.Cgroups) {
	release, err := cluster.Released(loopingRelease)
	testkit.Must(t, err)
	c := cluster.New(t, cluster.Config{Nodes: 1, Program: release.Server, Flags: []string{"--disk-ballast-bytes=-1"}})
	member := c.Nodes[0]
	member.MayExit()
	group := cgroups.Limit(member, crashLoopLimit)
	check := l.provoke(t, c)
	if kills, err := group.OOMKills(); err != nil || kills < 2 {
		t.Fatalf("the kernel killed release %s %d times, want 2: %v", loopingRelease, kills, err)
	}

	member.Use(cluster.QuorumKV(t))
	for limit := int64(crashLoopLimit); ; {
		member.Start()
		if survivesReplay(t, c) {
			break
		}
		named := neededLimit.FindAllStringSubmatch(strings.Join(member.Log(20), "\n"), -1)
		if !l.mayNeedMemory || named == nil {
			t.Fatalf("the member died with %d MiB", limit>>20)
		}
		mib, err := strconv.ParseInt(named[len(named)-1][1], 10, 64)
		if err != nil || mib<<20 <= limit {
			t.Fatalf("the member died with %d MiB, and asked for %d MiB: %v", limit>>20, mib, err)
		}
		t.Logf("the member died with %d MiB, and asked for %d MiB", limit>>20, mib)
		limit = mib << 20
		cgroups.Limit(member, limit)
	}

	member.Kill()
	cgroups.Limit(member, crashLoopLimit)
	member.Restart()
	check(newSession(t, c, &outcomes{}))
}

// provoke leaves the release in a crash loop. Whether its replay fits depends on when it was killed, so that can take several attempts.
func (l crashLoop) provoke(t *testing.T, c *cluster.Cluster) (check func(*session)) {
	const attempts = 5
	member := c.Nodes[0]
	for range attempts {
		c.StartAll()
		check = l.load(newSession(t, c, &outcomes{}))
		member.AwaitExit(time.Now(), hangTimeout)
		member.Start()
		if !survivesReplay(t, c) {
			return check
		}
		t.Logf("release %s has survived its replay; starting again", loopingRelease)
		member.Kill()
		member.Wipe()
	}
	t.Fatalf("release %s has survived %d replays", loopingRelease, attempts)
	return nil
}

// survivesReplay waits until the only member has died, or has committed all its entries and compactions to its state file.
func survivesReplay(t *testing.T, c *cluster.Cluster) bool {
	s := newSessionWith(t, c.Nodes[0], &outcomes{})
	for range ticks(s.ctx, 100*time.Millisecond) {
		if !c.Nodes[0].Running() {
			return false
		}
		put, err := s.Put(s.ctx, &pb.PutRequest{Key: []byte("other")})
		if err == nil {
			_, err = s.Compact(s.ctx, &pb.CompactionRequest{Revision: put.Header.Revision, Physical: true})
		}
		if err == nil {
			return true
		}
	}
	t.Fatal("the member neither dies nor completes a compaction")
	return false
}

func grantUntilKilled(s *session) func(*session) {
	const clients, times, keyBytes = 100, 10, 6000
	_, err := s.RoleAdd(s.ctx, &pb.AuthRoleAddRequest{Name: "role"})
	s.must(err)
	granted := make([][]string, clients)
	s.start(clients, func(i int, c client) {
		for j := range times {
			grant := grantRequest(i*times+j, keyBytes)
			if _, err := c.RoleGrantPermission(s.ctx, grant); err == nil {
				granted[i] = append(granted[i], string(grant.Perm.Key))
			}
		}
	})()
	return func(s *session) {
		role, err := s.RoleGet(s.ctx, &pb.AuthRoleGetRequest{Role: "role"})
		s.must(err)
		stored := map[string]bool{}
		for _, permission := range role.Perm {
			stored[string(permission.Key)] = true
		}
		acknowledged := slices.Concat(granted...)
		s.t.Logf("%d grants were acknowledged, and the role has %d", len(acknowledged), len(stored))
		if slices.ContainsFunc(acknowledged, func(key string) bool { return !stored[key] }) {
			s.t.Error("an acknowledged grant is lost")
		}
	}
}

// compactUntilKilled compacts small values that lie between large ones.
func compactUntilKilled(s *session) func(*session) {
	const keys, valueSize = 4500, 100_000
	for i := range keys {
		txn := puts(i, i+1, &pb.PutRequest{Value: skew.Bytes(valueSize, i, false)})
		txn.Success = slices.Insert(txn.Success, 0, smallPut)
		s.must(s.commit(s.ctx, txn))
	}
	_, err := s.Compact(s.ctx, &pb.CompactionRequest{Revision: s.revision(), Physical: true})
	s.t.Logf("the compaction ended with: %v", err)
	return func(s *session) {
		for i := range keys {
			s.must(s.checkKey(i, skew.Bytes(valueSize, i, false), 1))
		}
	}
}

func touchUntilKilled(s *session) func(*session) {
	const puts = 600
	value := skew.Bytes(maxTxnBytes, 0, false)
	s.write(0, 1, &pb.PutRequest{Value: value})
	s.each(puts, func(client) error {
		_, err := s.Put(s.ctx, &pb.PutRequest{Key: key(0), IgnoreValue: true}) // on one connection, which batches the requests
		return err
	})
	acknowledged := s.outcome.results
	s.t.Logf("%d puts were acknowledged", acknowledged)
	return func(s *session) { s.must(s.checkKey(0, value, 1+int64(acknowledged))) }
}

// checkKey returns an error unless key(i) has the value, and at least the version.
func (s *session) checkKey(i int, value []byte, version int64) error {
	r, err := s.Range(s.ctx, &pb.RangeRequest{Key: key(i)})
	if err != nil {
		return err
	}
	if len(r.Kvs) == 0 || !bytes.Equal(r.Kvs[0].Value, value) || r.Kvs[0].Version < version {
		return fmt.Errorf("an acknowledged write of %s is lost", key(i))
	}
	return nil
}
