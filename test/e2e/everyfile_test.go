package e2e

import (
	"io/fs"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestEveryFileOfASingleMember damages each file in turn, in both layouts. The member must start, or exit with an error that names the file
// and a remedy. The test carries out that remedy, and expects all keys.
func TestEveryFileOfASingleMember(t *testing.T) {
	t.Parallel()
	onlyQuorumKV(t)
	for _, layout := range []string{"flat", "nested"} {
		t.Run(layout, func(t *testing.T) {
			t.Parallel()
			m := newSingleMember(t, layout)
			testkit.Must(t, fs.WalkDir(os.DirFS(m.dir), ".", func(file string, entry fs.DirEntry, err error) error {
				if err != nil || entry.IsDir() {
					return err
				}
				damages := []string{"empty", "missing", "corrupt"}
				if strings.Contains(file, "state/0") {
					damages = append(damages, "last commit")
				}
				for _, damage := range damages {
					t.Run(file+"/"+damage, func(t *testing.T) {
						t.Parallel()
						m.try(t, file, damage)
					})
				}
				return nil
			}))
		})
	}
}

// singleMember is a stopped member whose WAL does not reach back to the bootstrap, and its backup.
type singleMember struct {
	dir, backup string
	revision    int64
}

func singleCluster(t *testing.T) (*cluster.Cluster, *cluster.Node) {
	c := cluster.New(t, cluster.Config{Nodes: 1, InMemory: true, Movable: true})
	c.Nodes[0].Set("--disk-ballast-bytes=65536", "--backend-batch-interval=1h", "--heartbeat-interval=10", "--election-timeout=500")
	return c, c.Nodes[0]
}

func newSingleMember(t *testing.T, layout string) singleMember {
	c, n := singleCluster(t)
	n.Restart()
	n.Stop()
	if layout == "flat" {
		recoverAndReplace(t, n)
	} else {
		n.Set("--force-new-cluster=true")
	}
	n.Restart()
	m := singleMember{dir: n.Dir, backup: filepath.Join(t.TempDir(), "backup.db"), revision: putMany(t, c, 300)}
	offlineTool(t, 0, "--endpoints", n.ClientURL(), "snapshot", "save", m.backup)
	n.Stop()
	if layout == "nested" {
		testkit.Must(t, os.RemoveAll(filepath.Join(n.Dir, "member/quorumkv.old")))
	}
	return m
}

func recoverAndReplace(t *testing.T, n *cluster.Node) {
	offlineTool(t, 0, "recover", n.Dir, "--accept-loss", planOf(t, n).Token)
	testkit.Must(t, os.RemoveAll(n.Dir))
	testkit.Must(t, os.Rename(n.Dir+".recovered", n.Dir))
}

func (m singleMember) try(t *testing.T, file, damage string) {
	c, n := singleCluster(t)
	testkit.Must(t, exec.Command("cp", "-a", "--sparse=always", m.dir+"/.", n.Dir).Run())
	damageWholeFile(t, filepath.Join(n.Dir, file), damage)
	n.Start()
	if _, ready := n.AwaitLog("ready to serve", time.Minute); !ready {
		output := n.AwaitExit(time.Now(), time.Minute).Output
		m.remedy(t, n, file, damage, output[len(output)-1])
		n.Restart()
	}
	readRecovered(t, c, recoveryPlan{}, m.revision)
}

func damageWholeFile(t *testing.T, name, damage string) {
	content, err := os.ReadFile(name)
	testkit.Must(t, err)
	switch damage {
	case "missing":
		testkit.Must(t, os.Remove(name))
		return
	case "empty":
		content = nil
	case "corrupt":
		for i := range min(len(content), 1<<20) {
			content[i] ^= 0x55
		}
	case "last commit":
		content = spoilKey(content, recoverKey(299))
	}
	testkit.Must(t, os.WriteFile(name, content, 0o600))
}

// remedy does what the error message says.
func (m singleMember) remedy(t *testing.T, n *cluster.Node, file, damage, message string) {
	t.Log(message)
	says := func(text string) bool { return strings.Contains(message, text) }
	name := strings.TrimPrefix(file, "member/quorumkv/")
	if path.Dir(name) == "wal" && damage == "missing" {
		name = "wal" // the error for a WAL without segments names the directory
	}
	if !says(name) {
		t.Errorf("the error does not name %s", name)
	}
	switch stateGone := strings.HasPrefix(name, "state/0") && damage != "last commit"; {
	case stateGone && says("if it finds no intact state, restore this member from a backup"):
		offlineTool(t, 2, "recover", n.Dir, "--plan")
		testkit.Must(t, os.RemoveAll(n.Dir))
		offlineTool(t, 0, "snapshot", "restore", m.backup, "--data-dir", n.Dir, "--name", n.Name,
			"--initial-cluster", n.Name+"="+n.PeerURL(), "--initial-advertise-peer-urls", n.PeerURL())
	case says("quorumctl recover " + n.Dir + " --plan"):
		if report := offlineTool(t, 1, "check", "files", n.Dir).Stdout; !strings.Contains(report, "next: quorumctl recover") {
			t.Errorf("check files does not recommend recover:\n%s", report)
		}
		recoverAndReplace(t, n)
	case says("put back the file " + name + " from a copy"):
		testkit.Must(t, exec.Command("cp", filepath.Join(m.dir, file), filepath.Join(n.Dir, file)).Run())
	case says("move that file aside"):
		testkit.Must(t, os.Remove(filepath.Join(n.Dir, file)))
	case says("To keep QuorumKV's, move member/snap and member/wal away"):
		testkit.Must(t, os.RemoveAll(filepath.Join(n.Dir, "member/snap")))
		testkit.Must(t, os.RemoveAll(filepath.Join(n.Dir, "member/wal")))
	default:
		t.Fatal("the error names no remedy")
	}
}
