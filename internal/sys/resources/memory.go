// Package resources knows what this process may use of the machine that it is on.
package resources

import (
	"errors"
	"io/fs"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"
)

// limitMaxAge is how long a limit is cached. A cgroup's limit can be changed while the process runs.
const limitMaxAge = time.Second

var (
	hardLimit = &limitCache{root: os.DirFS("/")}
	// softLimit is GOMEMLIMIT, or what an embedding program has set in its place.
	softLimit = sync.OnceValue(func() int64 { return debug.SetMemoryLimit(-1) })
)

// Limit is how many bytes the process can use before the kernel kills or throttles it: the least of the limits of its cgroups and the
// machine's memory. Only this limit is a reason to refuse a request.
func Limit() int64 {
	bytes, _ := LimitAndSource()
	return bytes
}

// LimitAndSource is Limit with the file that sets it, or "physical memory".
func LimitAndSource() (bytes int64, source string) { return hardLimit.get(time.Now()) }

// Memory is how many bytes the process should use: the lesser of Limit and GOMEMLIMIT. It sizes buffers and budgets that requests wait for.
func Memory() int64 { return min(softLimit(), Limit()) }

// SetSoftLimit sets Go's soft memory limit to HeapLimit, without an effect on Memory.
func SetSoftLimit() {
	softLimit()
	if limit := HeapLimit(); limit != debug.SetMemoryLimit(-1) {
		debug.SetMemoryLimit(limit)
	}
}

// limit is a number of bytes, and where it comes from.
type limit struct {
	bytes  int64
	source string
}

type limitCache struct {
	root fs.FS

	mu     sync.Mutex
	last   limit
	readAt time.Time
}

func (c *limitCache) get(now time.Time) (bytes int64, source string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if first := c.readAt.IsZero(); first || now.Sub(c.readAt) >= limitMaxAge {
		r := limitReader{root: c.root, least: limit{physicalMemory(), "physical memory"}}
		r.readCgroups()
		// A process that has run out of file descriptors must not conclude that its limit was lifted.
		if first || !r.failed || r.least.bytes < c.last.bytes {
			c.last = r.least
		}
		c.readAt = now
	}
	return c.last.bytes, c.last.source
}

// limitReader finds the least of several limits.
type limitReader struct {
	root   fs.FS
	least  limit
	failed bool // a file could not be read for a reason that may pass
}

// readCgroups reads the limits of the process's cgroups, version 1 or 2. In a container the files of its own group are at the root,
// whatever the path in /proc says; outside each parent has its own limit. Version 1 also shows the limit of parents that are not mounted.
func (r *limitReader) readCgroups() {
	for line := range strings.Lines(r.read("proc/self/cgroup")) {
		parts := strings.SplitN(strings.TrimSpace(line), ":", 3)
		if len(parts) < 3 || parts[1] != "" && parts[1] != "memory" {
			continue
		}
		inherited := false // memory.stat is expensive to read, and the first one covers all parents
		for group := path.Clean("/" + parts[2]); ; group = path.Dir(group) {
			if parts[1] == "" {
				r.readLimit(path.Join("sys/fs/cgroup", group, "memory.max"), "")
				r.readLimit(path.Join("sys/fs/cgroup", group, "memory.high"), "")
			} else {
				r.readLimit(path.Join("sys/fs/cgroup/memory", group, "memory.limit_in_bytes"), "")
				inherited = inherited || r.readLimit(path.Join("sys/fs/cgroup/memory", group, "memory.stat"), "hierarchical_memory_limit ")
			}
			if group == "/" {
				break
			}
		}
	}
}

// readLimit reads the number that follows a prefix on a line of a file. Any other text, such as "max", is no limit. It reports
// whether the file exists.
func (r *limitReader) readLimit(name, prefix string) bool {
	content := r.read(name)
	for line := range strings.Lines(content) {
		text, found := strings.CutPrefix(line, prefix)
		if n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 64); found && err == nil && n > 0 && n < r.least.bytes {
			r.least = limit{n, "/" + name}
		}
	}
	return content != ""
}

func (r *limitReader) read(name string) string {
	text, err := fs.ReadFile(r.root, name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, fs.ErrPermission) {
		r.failed = true
	}
	return string(text)
}
