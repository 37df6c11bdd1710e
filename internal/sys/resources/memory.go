// Package resources knows what this process may use of the machine that it is on.
package resources

import (
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
)

// Memory is how many bytes this process may use: the least of GOMEMLIMIT, the limits of its cgroups and the machine's memory.
var Memory = sync.OnceValue(func() int64 {
	return min(debug.SetMemoryLimit(-1), cgroupMemory(os.DirFS("/")), physicalMemory())
})

// cgroupMemory returns the least limit of the process's cgroups, version 1 or 2, or math.MaxInt64. In a container the files of its
// own group are at the root, whatever the path in /proc says; outside each parent has its own limit.
func cgroupMemory(root fs.FS) int64 {
	least := int64(math.MaxInt64)
	groups, _ := fs.ReadFile(root, "proc/self/cgroup") // there are none
	for line := range strings.Lines(string(groups)) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 {
			continue
		}
		mount, file := "sys/fs/cgroup", "memory.max"
		switch {
		case parts[1] == "memory":
			mount, file = "sys/fs/cgroup/memory", "memory.limit_in_bytes"
		case parts[1] != "":
			continue
		}
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			least = min(least, readLimit(root, path.Join(mount, group, file)))
			if group == "/" {
				break
			}
		}
	}
	return least
}

// readLimit returns the number in a file, or math.MaxInt64 if there is none: "max" stands for no limit.
func readLimit(root fs.FS, name string) int64 {
	text, err := fs.ReadFile(root, name)
	if err != nil {
		return math.MaxInt64
	}
	n, err := strconv.ParseInt(strings.TrimSpace(string(text)), 10, 64)
	if err != nil || n <= 0 {
		return math.MaxInt64
	}
	return n
}
