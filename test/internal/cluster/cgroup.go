package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"
)

// cgroupVersion has the names of one controller that differ between cgroup v1 and v2.
type cgroupVersion struct {
	controller string
	unified    bool // cgroup v2
	mount      string

	// Only for the memory controller.
	limit     string // file
	swap      string // file; missing if the kernel does not account for swap
	events    string // file with the counter oom_kill
	anonymous string // counter in memory.stat
}

var (
	cgroupV1 = &cgroupVersion{"memory", false, "/sys/fs/cgroup/memory", "memory.limit_in_bytes", "memory.swappiness", "memory.oom_control", "rss"}
	cgroupV2 = &cgroupVersion{"memory", true, "/sys/fs/cgroup", "memory.max", "memory.swap.max", "memory.events", "anon"}
)

// memberPattern begins the name of a node's cgroup, with the ID of the test process.
const memberPattern = "quorumkv-member-%d-"

// Cgroups creates cgroups of one controller as children of the test's own cgroup.
type Cgroups struct {
	version *cgroupVersion
	parent  string
}

// OwnCgroups prepares the test's own cgroup for children with memory limits, until t ends. An error means that this machine or
// user cannot have them.
func OwnCgroups(t T) (*Cgroups, error) {
	t.Helper()
	c, err := ownCgroups(t, cgroupV1, cgroupV2)
	if err != nil {
		return nil, err
	}
	probe, err := c.create(1 << 30)
	if err != nil {
		return nil, err
	}
	return c, os.Remove(probe.dir)
}

// ownCgroups prepares the test's own cgroup for children with a controller, in the version that this machine uses.
func ownCgroups(t T, v1, v2 *cgroupVersion) (*Cgroups, error) {
	text, err := os.ReadFile("/proc/self/cgroup")
	if err != nil {
		return nil, err
	}
	c := findCgroup(string(text), v1, v2)
	if c == nil {
		return nil, fmt.Errorf("/proc/self/cgroup lists no cgroup with the %s controller", v1.controller)
	}
	if _, err := os.Stat(c.parent); err != nil { // a container has its own cgroup at the mount point, whatever /proc says
		c.parent = c.version.mount
	}
	procs, err := os.ReadFile(filepath.Join(c.parent, "cgroup.procs"))
	if err != nil {
		return nil, err
	}
	if !slices.Contains(strings.Fields(string(procs)), strconv.Itoa(os.Getpid())) {
		return nil, fmt.Errorf("%s is not the cgroup of this process", c.parent)
	}
	if c.version.unified {
		if err := c.enableController(t); err != nil {
			return nil, fmt.Errorf("enable the %s controller below %s, which must be delegated to the test process alone: %w",
				v2.controller, c.parent, err)
		}
	}
	c.removeAbandoned()
	return c, nil
}

// findCgroup parses /proc/self/cgroup. If both versions are mounted and v1 has the controller, v2 does not.
func findCgroup(text string, v1, v2 *cgroupVersion) (found *Cgroups) {
	for line := range strings.Lines(text) {
		switch fields := strings.SplitN(strings.TrimSpace(line), ":", 3); {
		case len(fields) < 3:
		case fields[1] == v1.controller:
			return &Cgroups{v1, filepath.Join(v1.mount, fields[2])}
		case fields[1] == "":
			found = &Cgroups{v2, filepath.Join(v2.mount, fields[2])}
		}
	}
	return found
}

// enableController makes the controller of cgroup v2 available to children. The kernel allows that only in a cgroup without
// processes, so the test process moves into a child until t ends.
func (c *Cgroups) enableController(t T) error {
	enabled, err := os.ReadFile(filepath.Join(c.parent, "cgroup.subtree_control"))
	if err != nil || slices.Contains(strings.Fields(string(enabled)), c.version.controller) {
		return err
	}
	leaf, err := os.MkdirTemp(c.parent, "quorumkv-test-")
	if err != nil {
		return err
	}
	self := strconv.Itoa(os.Getpid())
	t.Cleanup(func() {
		if err := errors.Join(writeControl(c.parent, "cgroup.procs", self), os.Remove(leaf)); err != nil {
			t.Errorf("return to cgroup %s: %v", c.parent, err)
		}
	})
	if err := writeControl(leaf, "cgroup.procs", self); err != nil {
		return err
	}
	if err := writeControl(c.parent, "cgroup.subtree_control", "+"+c.version.controller); err != nil {
		return err
	}
	t.Cleanup(func() {
		if err := writeControl(c.parent, "cgroup.subtree_control", "-"+c.version.controller); err != nil {
			t.Errorf("disable the %s controller: %v", c.version.controller, err)
		}
	})
	return nil
}

// removeAbandoned removes the cgroups of tests that were killed.
func (c *Cgroups) removeAbandoned() {
	entries, _ := os.ReadDir(c.parent) // create reports an unusable parent
	for _, e := range entries {
		var pid int
		if _, err := fmt.Sscanf(e.Name(), memberPattern, &pid); err == nil && unix.Kill(pid, 0) == unix.ESRCH {
			os.Remove(filepath.Join(c.parent, e.Name()))
		}
	}
}

// create makes a cgroup with a memory limit and without swap.
func (c *Cgroups) create(limit int64) (*Cgroup, error) {
	dir, err := os.MkdirTemp(c.parent, fmt.Sprintf(memberPattern, os.Getpid()))
	if err != nil {
		return nil, err
	}
	err = writeControl(dir, c.version.limit, strconv.FormatInt(limit, 10))
	if err == nil {
		err = writeControl(dir, c.version.swap, "0")
		if errors.Is(err, os.ErrNotExist) && !machineHasSwap() {
			err = nil
		}
	}
	if err != nil {
		return nil, errors.Join(err, os.Remove(dir))
	}
	return &Cgroup{c.version, dir}, nil
}

func machineHasSwap() bool {
	swaps, _ := os.ReadFile("/proc/swaps") // missing if the kernel cannot swap
	return strings.Count(string(swaps), "\n") > 1
}

func writeControl(dir, name, value string) error {
	f, err := os.OpenFile(filepath.Join(dir, name), os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteString(value)
	return errors.Join(err, f.Close())
}

// Limit makes every later process of a node start in a new cgroup with a memory limit, without swap and without GOMEMLIMIT.
// The cgroup is removed when the node's test ends.
func (c *Cgroups) Limit(n *Node, bytes int64) *Cgroup {
	n.t.Helper()
	g, err := c.create(bytes)
	if err != nil {
		n.t.Fatalf("create a cgroup for %s: %v", n.Name, err)
	}
	n.cgroup = g
	n.t.Cleanup(func() {
		n.End()
		if err := os.Remove(g.dir); err != nil {
			n.t.Errorf("remove the cgroup of %s: %v", n.Name, err)
		}
	})
	return g
}

// Cgroup is the memory cgroup of one node. Its methods are safe from any goroutine.
type Cgroup struct {
	version *cgroupVersion
	dir     string
}

// wrap returns a command line that joins the cgroup and then executes the given one, so that the program sees the limit from its start.
func (g *Cgroup) wrap(path string, args []string) (string, []string) {
	const script = `unset GOMEMLIMIT; echo $$ >"$0" && exec "$@"`
	return "/bin/sh", append([]string{"-c", script, filepath.Join(g.dir, "cgroup.procs"), path}, args...)
}

// Anonymous returns the bytes of anonymous memory in the cgroup. Unlike the page cache, the kernel cannot reclaim them.
func (g *Cgroup) Anonymous() (int64, error) { return g.counter("memory.stat", g.version.anonymous) }

// OOMKills returns how many processes the kernel has killed at the limit.
func (g *Cgroup) OOMKills() (int64, error) { return g.counter(g.version.events, "oom_kill") }

func (g *Cgroup) counter(file, name string) (int64, error) {
	return readCounter(filepath.Join(g.dir, file), name)
}

// readCounter reads the line "NAME NUMBER" of a file.
func readCounter(path, name string) (int64, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return 0, err
	}
	for line := range strings.Lines(string(text)) {
		if value, ok := strings.CutPrefix(line, name+" "); ok {
			return strconv.ParseInt(strings.TrimSpace(value), 10, 64)
		}
	}
	return 0, fmt.Errorf("%s has no counter %s", path, name)
}
