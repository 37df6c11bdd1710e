package fulldisk

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

const tableBlobs, tableBallast = 20, mib

// copyCommands copy the directory "original" to "copy".
var copyCommands = map[string]string{
	"none":  "",
	"cp":    "cp -a original copy",
	"rsync": "rsync -aS original/ copy",
	"tar":   "mkdir copy && tar -C original -cf - . | tar -C copy -xf -",
}

// origin is what a data directory has before a procedure.
type origin struct {
	wal    string // the place of the WAL in the directory
	create func(*cell)
	// owned is set if the WAL has the record of its owner, which makes a copy with a link recognizable.
	owned bool
}

var (
	empty        = origin{wal: "wal", create: func(*cell) {}}
	flatMember   = origin{wal: "wal", create: (*cell).createMember, owned: true}
	nestedMember = origin{wal: "member/quorumkv/wal", owned: true, create: func(c *cell) {
		testkit.Must(c.t, os.Mkdir(filepath.Join(c.Dir, "member"), 0o700))
		c.createMember()
	}}
	etcdMember = origin{wal: "member/wal", create: func(c *cell) {
		c.Use(cluster.Etcd(c.t))
		c.Unset("--disk-ballast-bytes")
		c.createMember()
	}}
	restoredByEtcdutl = origin{wal: "member/wal", create: func(c *cell) {
		etcdutl := filepath.Join(c.t.TempDir(), "etcdutl")
		testkit.Must(c.t, os.Symlink(cluster.Quorumctl(c.t), etcdutl))
		if refusal := c.restoreWith(etcdutl); refusal != "" {
			c.t.Fatal(refusal)
		}
	}}
)

// procedure is a row of the table. run returns the message of a refusal. Otherwise it leaves the member running.
type procedure struct {
	name   string
	origin origin
	run    func(*cell) (refusal string)
}

var procedures = []procedure{
	{"first-start", empty, (*cell).firstStart},
	{"restart", flatMember, (*cell).start},
	{"takeover", etcdMember, (*cell).start},
	{"force", flatMember, (*cell).force},
	{"force-nested", nestedMember, (*cell).force},
	{"recover", flatMember, (*cell).recover},
	{"restore", empty, (*cell).restore},
	{"start-restored", restoredByEtcdutl, (*cell).start},
	{"defrag", flatMember, (*cell).defragment},
}

// Each procedure either succeeds with all keys, or refuses without a change and names an alternative that works. The original of a copy
// never changes.
func TestProcedures(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	hosts.Require(t)
	snapshot := saveSnapshot(t)
	for _, kind := range []string{"ext4", "xfs", "btrfs", "overlay"} {
		t.Run(kind, func(t *testing.T) {
			requireFileSystem(t, kind)
			volume, walVolume := t.TempDir(), t.TempDir()
			for _, dir := range []string{volume, walVolume} {
				mountKind(t, strings.Replace(kind, "overlay", "ext4", 1), dir, 4096*mib)
			}
			for _, placement := range []string{"inside", "link", "mount"} {
				for _, copying := range slices.Sorted(maps.Keys(copyCommands)) {
					for _, p := range procedures {
						t.Run(placement+"/"+copying+"/"+p.name, func(t *testing.T) {
							t.Parallel()
							c := &cell{site: newSite(t, volume, walVolume), member: newMember(t), t: t, snapshot: snapshot,
								procedure: p, overlay: kind == "overlay", placement: placement, copying: copying}
							c.prepare()
							c.check()
						})
					}
				}
			}
		})
	}
}

func saveSnapshot(t *testing.T) (file string) {
	m, file := newMember(t), filepath.Join(t.TempDir(), "snapshot.db")
	m.Restart()
	for range tableBlobs {
		m.write()
	}
	m.quorumctl("--endpoints", m.ClientURL(), "snapshot", "save", file)
	m.Stop()
	return file
}

// cell is one cell of the table.
type cell struct {
	*site
	*member
	procedure
	t                  *testing.T
	overlay            bool
	placement, copying string
	snapshot           string
}

func (c *cell) useDir(dir string) {
	c.Dir = dir
	c.Set("--data-dir=" + dir)
}

func (c *cell) prepare() {
	original := c.path("original")
	testkit.Must(c.t, os.Mkdir(original, 0o700))
	c.useDir(original)
	ballast := fmt.Sprint("--disk-ballast-bytes=", tableBallast)
	c.Set("--heartbeat-interval=50", "--election-timeout=500", ballast)
	c.origin.create(c)
	c.Use(cluster.QuorumKV(c.t))
	c.Set(ballast)
	c.placeWAL(filepath.Join(original, c.origin.wal), c.placement)
	if c.copying != "none" {
		shell(c.t, c.root, copyCommands[c.copying])
		c.useDir(c.path("copy"))
	}
	if c.overlay {
		c.bake()
	}
	c.t.Cleanup(c.End)
}

// createMember leaves half of the keys only in the WAL.
func (c *cell) createMember() {
	for _, end := range []func(){func() { c.Stop() }, c.Kill} {
		c.Restart()
		for range tableBlobs / 2 {
			c.write()
		}
		end()
	}
}

func (c *cell) sharesWAL() bool { return c.copying != "none" && c.placement == "link" }

// mayRefuse lists the only cells in which a procedure need not succeed.
func (c *cell) mayRefuse() bool {
	ownMount := c.copying == "none" && c.placement == "mount"
	switch c.name {
	case "restart", "defrag":
		return c.sharesWAL()
	case "force", "force-nested":
		return ownMount
	}
	return c.name == "restore" // it takes only an empty directory
}

func (c *cell) check() {
	own, original := []string{c.Dir, c.walDisk}, []string{c.path("original")}
	// Without a record of the owner, a start cannot know that the link leads to another directory's WAL.
	if c.origin.owned || !c.sharesWAL() {
		original = append(original, c.walDisk)
	}
	ownBefore, originalBefore, walBefore := readContents(c.t, own...), readContents(c.t, original...), readContents(c.t, c.walDisk)
	if refusal := c.run(c); refusal != "" {
		c.t.Log("refused:", refusal)
		if !c.mayRefuse() {
			c.t.Fatal("the procedure must succeed here")
		}
		ownBefore.expectUnchanged(c.t, "the refused directory", own...)
		if again := c.followAdvice(refusal); again != "" {
			c.t.Fatal("the alternative was refused too:", again)
		}
	}
	c.expectServing()
	c.Stop()
	c.quorumctl("check", "files", c.Dir)
	if c.copying != "none" {
		originalBefore.expectUnchanged(c.t, "the original", original...)
	}
	if c.name == "takeover" { // a rollback needs these files, wherever they have moved
		now := slices.Collect(maps.Values(readContents(c.t, c.walDisk)))
		for path, content := range walBefore {
			if !slices.Contains(now, content) {
				c.t.Errorf("etcd's file %s is lost", path)
			}
		}
	}
}

// expectServing expects all keys, an accepted write, and a ballast that has its blocks. It also expects them after one more restart.
func (c *cell) expectServing() {
	c.expectBlobs(tableBlobs)
	c.blobs = tableBlobs
	c.write()
	testkit.Eventually(c.t, "the ballast occupies its space", func() bool {
		return slices.ContainsFunc([]string{"ballast", "member/quorumkv/ballast"}, func(name string) bool {
			var st syscall.Stat_t
			return syscall.Stat(filepath.Join(c.Dir, name), &st) == nil && st.Blocks*512 >= tableBallast
		})
	})
	c.Kill()
	c.Unset("--force-new-cluster")
	c.Restart()
	c.expectBlobs(c.blobs)
}

var copyAdvice = regexp.MustCompile("run `(mkdir (\\S+) && cp -RLp [^`]+)`")

// followAdvice does what a refusal recommends.
func (c *cell) followAdvice(refusal string) (again string) {
	c.Unset("--force-new-cluster")
	switch advice := copyAdvice.FindStringSubmatch(refusal); {
	case advice != nil:
		shell(c.t, c.root, advice[1])
		c.useDir(advice[2])
		return c.run(c)
	case strings.Contains(refusal, "quorumctl recover "+c.Dir+" --plan"):
		return c.recover()
	case strings.Contains(refusal, "specify a new directory"):
		c.useDir(c.path("another"))
		return c.run(c)
	}
	c.t.Fatal("the refusal names no alternative")
	return ""
}

func (c *cell) start() (refusal string) {
	c.Start()
	if _, ready := c.AwaitLog("ready to serve client requests", timeout); ready {
		return ""
	}
	return strings.Join(c.AwaitExit(time.Now(), timeout).Output, "\n")
}

func (c *cell) firstStart() (refusal string) {
	if refusal = c.start(); refusal != "" {
		return refusal
	}
	for range tableBlobs {
		c.write()
	}
	segments, _ := filepath.Glob(filepath.Join(c.walDisk, "*.log"))
	if elsewhere := c.placement == "link" || c.placement == "mount" && c.copying == "none"; elsewhere != (len(segments) > 0) {
		c.t.Errorf("the other volume has the segments %v", segments)
	}
	return ""
}

func (c *cell) force() (refusal string) {
	c.Set("--force-new-cluster=true")
	if refusal = c.start(); refusal != "" {
		return refusal
	}
	_, err := os.Stat(filepath.Join(c.Dir, "member/quorumkv.old/identity"))
	testkit.Must(c.t, err)
	return ""
}

// offline runs a command on the stopped member's files.
func (c *cell) offline(program string, args ...string) (refusal string) {
	if r := cluster.Run(c.t, program, args, timeout); r.Code != 0 {
		return "exit code is not 0: " + r.Stdout + r.Stderr
	}
	return ""
}

var acceptLoss = regexp.MustCompile(`--accept-loss (\S+)`)

func (c *cell) recover() (refusal string) {
	source := []string{c.Dir, c.walDisk}
	before, plan := readContents(c.t, source...), c.quorumctl("recover", c.Dir, "--plan")
	token := acceptLoss.FindStringSubmatch(plan)
	if token == nil {
		c.t.Fatalf("the plan has no token:\n%s", plan)
	}
	if refusal = c.offline(cluster.Quorumctl(c.t), "recover", c.Dir, "--accept-loss", token[1], "--to", c.path("recovered")); refusal != "" {
		return refusal
	}
	before.expectUnchanged(c.t, "the source of the recovery", source...)
	c.useDir(c.path("recovered"))
	c.Unset("--initial-cluster")
	return c.start()
}

func (c *cell) restoreWith(program string) (refusal string) {
	return c.offline(program, "snapshot", "restore", c.snapshot, "--data-dir", c.Dir, "--name", c.Name,
		"--initial-cluster", c.Name+"="+c.PeerURL(), "--initial-advertise-peer-urls", c.PeerURL())
}

func (c *cell) restore() (refusal string) {
	if refusal = c.restoreWith(cluster.Quorumctl(c.t)); refusal != "" {
		return refusal
	}
	return c.start()
}

func (c *cell) defragment() (refusal string) {
	if refusal = c.offline(cluster.Quorumctl(c.t), "defrag", "--data-dir", c.Dir); refusal != "" {
		return refusal
	}
	return c.start()
}
