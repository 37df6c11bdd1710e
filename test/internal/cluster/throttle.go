package cluster

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
)

var (
	throttleV1 = &cgroupVersion{controller: "blkio", mount: "/sys/fs/cgroup/blkio"}
	throttleV2 = &cgroupVersion{controller: "io", unified: true, mount: "/sys/fs/cgroup"}
)

// DiskLimits apply to reads and to writes separately.
type DiskLimits struct{ IOPS, BytesPerSecond int }

// Throttles creates cgroups that limit the use of one disk.
//
// With cgroup v1 the limits cover only the I/O that a process submits itself: direct I/O, and the writeback that its syncs start. They miss
// the writeback by the kernel's own threads. Throttle.Written shows how much they cover.
type Throttles struct {
	cgroups *Cgroups
	device  string // MAJOR:MINOR
	limits  DiskLimits
}

// OwnThrottles prepares the test's own cgroup for children with limits on the disk of dir, until t ends. Call it before any node starts.
// An error means that this machine or user cannot have such limits.
func OwnThrottles(t T, dir string, limits DiskLimits) (*Throttles, error) {
	disk, err := DiskOf(dir)
	if err != nil {
		return nil, err
	}
	c := &Throttles{limits: limits}
	if c.device, err = disk.wholeDevice(); err != nil {
		return nil, err
	}
	if c.cgroups, err = ownCgroups(t, throttleV1, throttleV2); err != nil {
		return nil, err
	}
	probe, err := c.create()
	if err != nil {
		return nil, err
	}
	return c, os.Remove(probe)
}

// With returns Throttles with other limits on the same disk.
func (c *Throttles) With(limits DiskLimits) *Throttles {
	return &Throttles{c.cgroups, c.device, limits}
}

// settings returns the content of each control file.
func (c *Throttles) settings() map[string]string {
	if c.cgroups.version.unified {
		return map[string]string{
			"io.max": fmt.Sprintf("%s riops=%[2]d wiops=%[2]d rbps=%[3]d wbps=%[3]d", c.device, c.limits.IOPS, c.limits.BytesPerSecond),
		}
	}
	iops, bytes := fmt.Sprintf("%s %d", c.device, c.limits.IOPS), fmt.Sprintf("%s %d", c.device, c.limits.BytesPerSecond)
	return map[string]string{
		"blkio.throttle.read_iops_device": iops, "blkio.throttle.write_iops_device": iops,
		"blkio.throttle.read_bps_device": bytes, "blkio.throttle.write_bps_device": bytes,
	}
}

func (c *Throttles) create() (dir string, err error) {
	dir, err = os.MkdirTemp(c.cgroups.parent, fmt.Sprintf(memberPattern, os.Getpid()))
	if err != nil {
		return "", err
	}
	for file, value := range c.settings() {
		if err := writeControl(dir, file, value); err != nil {
			return "", errors.Join(err, os.Remove(dir))
		}
	}
	return dir, nil
}

// Throttle is the cgroup that limits one process.
type Throttle struct {
	owner *Throttles
	dir   string
}

// Limit moves the current process of a node into a new cgroup with the limits. The cgroup is removed when the node's test ends.
func (c *Throttles) Limit(n *Node) (*Throttle, error) {
	dir, err := c.create()
	if err != nil {
		return nil, err
	}
	n.t.Cleanup(func() {
		n.End()
		if err := os.Remove(dir); err != nil {
			n.t.Errorf("remove the cgroup of %s: %v", n.Name, err)
		}
	})
	return &Throttle{c, dir}, writeControl(dir, "cgroup.procs", strconv.Itoa(n.proc.cmd.Process.Pid))
}

// Written returns the bytes of all writes to which the limits were applied.
func (g *Throttle) Written() (int64, error) {
	file := "blkio.throttle.io_service_bytes"
	if g.owner.cgroups.version.unified {
		file = "io.stat"
	}
	text, err := os.ReadFile(filepath.Join(g.dir, file))
	if err != nil {
		return 0, err
	}
	return parseWritten(string(text), g.owner.device)
}

// parseWritten reads the line "DEVICE Write N" of cgroup v1, or "DEVICE ... wbytes=N ..." of v2. An unused device has no line.
func parseWritten(text, device string) (int64, error) {
	for line := range strings.Lines(text) {
		rest, ok := strings.CutPrefix(line, device+" ")
		if !ok {
			continue
		}
		for field := range strings.FieldsSeq(strings.Replace(rest, "Write ", "wbytes=", 1)) {
			if value, ok := strings.CutPrefix(field, "wbytes="); ok {
				return strconv.ParseInt(value, 10, 64)
			}
		}
	}
	return 0, nil
}
