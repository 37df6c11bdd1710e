package memorylimit

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const crashLoopLimit = 256 << 20

// crashLoop is a data directory on which release 0.3.0 runs out of memory at each start. The cluster has one member, so no peer can help.
// test/e2e/testdata/released/README.md describes the loads that led there.
type crashLoop struct {
	name string
	// check looks for the writes that the fixture's file acknowledged.txt describes.
	check func(s *session, acknowledged []int)
	// mayNeedMemory says that the release can write a single Raft entry that does not fit. The server log must then name a limit that does.
	mayNeedMemory bool
}

var crashLoops = []crashLoop{
	{name: "crash-loop-grants", check: checkGrants},
	{name: "crash-loop-compaction", check: checkCompacted},
	{name: "crash-loop-ignore-value", check: checkTouched, mayNeedMemory: true},
}

var neededLimit = regexp.MustCompile(`raise the memory limit to (\d+) MiB`)

func (l crashLoop) run(t *testing.T, cgroups *cluster.Cgroups) {
	c := cluster.New(t, cluster.Config{Nodes: 1, Movable: true, Program: cluster.QuorumKV(t), Flags: []string{"--disk-ballast-bytes=-1"}})
	member := c.Nodes[0]
	member.MayExit()
	cgroups.Limit(member, crashLoopLimit)
	acknowledged := l.unpack(t, member)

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
	l.check(newSession(t, c, &outcomes{}), acknowledged)
}

// unpack gives the member the data directory of the fixture, and returns the numbers in acknowledged.txt.
func (l crashLoop) unpack(t *testing.T, member *cluster.Node) (acknowledged []int) {
	dir := "../../e2e/testdata/released/states/" + l.name + "-f55bf04e"
	if r := cluster.Run(t, "tar", []string{"-xzf", dir + "/cluster.tar.gz", "-C", filepath.Dir(member.Dir)}, hangTimeout); r.Code != 0 {
		t.Fatal(r.Stderr)
	}
	text, err := os.ReadFile(dir + "/acknowledged.txt")
	testkit.Must(t, err)
	for word := range strings.FieldsSeq(string(text)) {
		number, err := strconv.Atoi(word)
		testkit.Must(t, err)
		acknowledged = append(acknowledged, number)
	}
	return acknowledged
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

// checkGrants takes the number of each acknowledged grant.
func checkGrants(s *session, grants []int) {
	role, err := s.RoleGet(s.ctx, &pb.AuthRoleGetRequest{Role: "role"})
	s.must(err)
	stored := map[string]bool{}
	for _, permission := range role.Perm {
		stored[string(permission.Key)] = true
	}
	for _, number := range grants {
		if !stored[string(grantRequest(number, 6000).Perm.Key)] {
			s.t.Errorf("the acknowledged grant %d is lost", number)
		}
	}
}

// checkCompacted takes the number of large values, between which the release has compacted small ones.
func checkCompacted(s *session, keys []int) {
	value := make([]byte, 100_000)
	for i := range keys[0] {
		s.must(s.checkKey(i, value, 1))
	}
}

// checkTouched takes the number of acknowledged puts with ignore_value.
func checkTouched(s *session, puts []int) {
	s.must(s.checkKey(0, make([]byte, maxTxnBytes), 1+int64(puts[0])))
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
