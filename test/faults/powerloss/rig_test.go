package powerloss

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/powercut"
)

// rig is a cluster on emulated disks. Members and commands run in root, where the disk of member n1 is "n1", and its data directory is
// "n1/data". Files outside the disks never lose power.
type rig struct {
	*cluster.Cluster
	ledger
	t          *testing.T
	seed       uint64
	rng        *rand.Rand
	root       string
	fileSystem string
	disks      []*powercut.Disk
	began      time.Time

	// A scenario may replace moments, which returns the candidates for a cut, and check, which runs after each cut.
	moments func([]powercut.Recording) []time.Time
	check   func(cut time.Time) error

	passed, torn int
}

func newRig(t *testing.T, server cluster.Program, fileSystem string, members int) *rig {
	r := &rig{t: t, seed: testkit.Seed(t), fileSystem: fileSystem, moments: allFlushes}
	r.Cluster = cluster.New(t, cluster.Config{Nodes: members, Program: server, InMemory: true})
	r.rng, r.root, r.check = rand.New(rand.NewPCG(r.seed, 0)), filepath.Dir(r.Nodes[0].Dir), r.checkMembers
	for _, name := range []string{"quorumctl", "etcdutl"} {
		testkit.Must(t, os.Symlink(cluster.Quorumctl(t), r.path(name)))
	}
	for _, n := range r.Nodes {
		r.addDisk(n.Name)
		n.Set("--data-dir=" + n.Name + "/data")
	}
	return r
}

func (r *rig) path(name string) string { return filepath.Join(r.root, name) }

func (r *rig) addDisk(name string) {
	testkit.Must(r.t, os.MkdirAll(r.path(name), 0o700))
	r.disks = append(r.disks, powercut.New(r.t, r.path(name), r.fileSystem))
	r.t.Cleanup(r.KillAll) // before the unmount
}

// begin starts the period in which the power is cut. It lasts until the scenario returns.
func (r *rig) begin() { r.began = time.Now() }

func allFlushes(recordings []powercut.Recording) (times []time.Time) {
	for _, recording := range recordings {
		times = append(times, recording.Flushes()...)
	}
	return times
}

// keep returns a random share of the disks' caches that survives a cut.
func (r *rig) keep() float64 { return []float64{0, 0.5, 0.5, 0.9, 1}[r.rng.IntN(5)] }

// replay ends the recording, and checks up to the given number of cuts. The first cut is at the end, and loses the whole cache.
func (r *rig) replay(cuts int) error {
	end := time.Now()
	recordings := r.powerOff()
	moments := slices.DeleteFunc(r.moments(recordings), func(at time.Time) bool { return at.Before(r.began) || at.After(end) })
	r.rng.Shuffle(len(moments), func(i, j int) { moments[i], moments[j] = moments[j], moments[i] })
	keep := 0.0
	for _, at := range slices.Insert(moments, 0, end)[:min(cuts, 1+len(moments))] {
		for i, disk := range r.disks {
			disk.Mount(recordings[i].Cut(at, keep, r.rng))
		}
		if err := r.check(at); err != nil {
			return fmt.Errorf("cut after %v of %v, keeping %v of the cache: %w", at.Sub(r.began), end.Sub(r.began), keep, err)
		}
		r.powerOff()
		r.passed++
		keep = r.keep()
	}
	return nil
}

func (r *rig) powerOff() (recordings []powercut.Recording) {
	r.KillAll()
	for _, disk := range r.disks {
		recordings = append(recordings, disk.Unmount())
	}
	return recordings
}

func (r *rig) checkMembers(cut time.Time) error {
	if err := r.tryStart(); err != nil {
		return err
	}
	for i, n := range r.Nodes {
		if err := r.verify(r.Client(i), cut); err != nil {
			return fmt.Errorf("%s: %w", n.Name, err)
		}
	}
	r.AwaitEqual()
	for _, n := range r.Nodes {
		if checkLog(n) == nil && strings.Contains(serverLog(n), tornWrite) { // the next start must not take it for corruption
			r.torn++
			n.Kill()
			n.Restart()
		}
		if err := checkLog(n); err != nil {
			return err
		}
	}
	return nil
}

func serverLog(n *cluster.Node) string { return strings.Join(n.Log(10_000), "\n") }

const tornWrite = "ends in a torn write"

var alarming = regexp.MustCompile(`.*(check the disk|is corrupt|is damaged|has lost entries|quarantin|refused by|panic).*`)

// checkLog fails if a power cut has looked like corruption, even if peers have repaired it.
func checkLog(n *cluster.Node) error {
	for _, line := range alarming.FindAllString(serverLog(n), -1) {
		if !strings.Contains(line, tornWrite) {
			return fmt.Errorf("%s logged: %s", n.Name, line)
		}
	}
	return nil
}

// tryStart starts the stopped members, and waits until all serve.
func (r *rig) tryStart() error {
	for _, n := range r.Nodes {
		if !n.Running() {
			n.Start()
		}
	}
	for _, n := range r.Nodes {
		start := time.Now()
		if _, ok := n.AwaitLog("ready to serve client requests", testkit.Timeout); !ok {
			if time.Since(start) < testkit.Timeout { // its output has ended
				n.AwaitExit(start, testkit.Timeout)
			}
			return fmt.Errorf("%s does not serve:\n%s", n.Name, strings.Join(n.Log(5), "\n"))
		}
	}
	return nil
}

// start sets flags on all members, and starts them.
func (r *rig) start(flags ...string) {
	r.t.Helper()
	for _, n := range r.Nodes {
		n.Set(flags...)
	}
	testkit.Must(r.t, r.tryStart())
}

// use selects the program for the next start of all members.
func (r *rig) use(server cluster.Program) {
	for _, n := range r.Nodes {
		n.Use(server)
		if server.IsEtcd() {
			n.Unset("--disk-ballast-bytes")
		} else {
			n.Set("--disk-ballast-bytes=67108864")
		}
	}
}

// shellArgs returns the arguments with which sh runs a command in root.
func (r *rig) shellArgs(command string) []string {
	return []string{"-ec", `cd "$0"; export PATH="$0:$PATH" TMPDIR="$0"; ` + command, r.root}
}

// sh runs a command that must succeed, and returns its output.
func (r *rig) sh(format string, args ...any) string {
	r.t.Helper()
	command := fmt.Sprintf(format, args...)
	result := cluster.Run(r.t, "sh", r.shellArgs(command), testkit.Timeout)
	if result.Code != 0 {
		r.t.Fatalf("%s: exit code %d\n%s%s", command, result.Code, result.Stdout, result.Stderr)
	}
	return result.Stdout
}

func (r *rig) background(format string, args ...any) *cluster.Command {
	return cluster.Background(r.t, "sh", r.shellArgs("exec "+fmt.Sprintf(format, args...)))
}

// exists reports whether any file below root matches a pattern.
func (r *rig) exists(pattern string) bool {
	matches, err := filepath.Glob(r.path(pattern))
	testkit.Must(r.t, err)
	return len(matches) > 0
}
