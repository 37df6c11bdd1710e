package resources

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"runtime/debug"
	"syscall"
	"testing"
	"testing/fstest"
	"time"
)

func TestCgroupMemory(t *testing.T) {
	for name, tc := range map[string]struct {
		files map[string]string
		want  int64
	}{
		"no cgroups": {nil, physicalMemory()},
		"container":  {map[string]string{"proc/self/cgroup": "0::/\n", "sys/fs/cgroup/memory.max": "1000\n"}, 1000},
		"container that sees the host's path": {map[string]string{
			"proc/self/cgroup": "0::/pods/a\n", "sys/fs/cgroup/memory.max": "1000\n",
		}, 1000},
		"parent with less": {map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/memory.max": "1000\n", "sys/fs/cgroup/a/b/memory.max": "2000\n",
		}, 1000},
		"no limit": {map[string]string{"proc/self/cgroup": "0::/a\n", "sys/fs/cgroup/a/memory.max": "max\n"}, physicalMemory()},
		"memory.high": {map[string]string{
			"proc/self/cgroup": "0::/a/b\n", "sys/fs/cgroup/a/memory.high": "1000\n", "sys/fs/cgroup/a/b/memory.max": "2000\n",
		}, 1000},
		"version 1, parent not mounted": {map[string]string{
			"proc/self/cgroup": "4:memory:/task/a\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
			"sys/fs/cgroup/memory/memory.stat": "cache 10\nhierarchical_memory_limit 1000\nhierarchical_memsw_limit 20\n",
		}, 1000},
		"version 1": {map[string]string{
			"proc/self/cgroup": "5:cpu:/c\n4:memory:/a\n1:name=systemd:/s\n0::/\n",
			"sys/fs/cgroup/memory/a/memory.limit_in_bytes": "1000\n", "sys/fs/cgroup/memory/memory.limit_in_bytes": "9223372036854771712\n",
		}, 1000},
	} {
		root := fstest.MapFS{}
		for path, text := range tc.files {
			root[path] = &fstest.MapFile{Data: []byte(text)}
		}
		if got, _ := (&limitCache{root: root}).get(time.Now()); got != tc.want {
			t.Errorf("%s: %d bytes, want %d", name, got, tc.want)
		}
	}
}

// noDescriptors is the file system of a process that cannot open a file.
type noDescriptors struct{}

func (noDescriptors) Open(string) (fs.File, error) { return nil, syscall.EMFILE }

func TestLimitFollowsTheCgroup(t *testing.T) {
	const file = "sys/fs/cgroup/memory.max"
	root := fstest.MapFS{"proc/self/cgroup": {Data: []byte("0::/\n")}, file: {}}
	c, now := &limitCache{root: root}, time.Now()
	check := func(want int64) {
		t.Helper()
		now = now.Add(limitMaxAge)
		if got, source := c.get(now); got != want || source != "/"+file {
			t.Errorf("%d bytes from %s, want %d", got, source, want)
		}
	}
	for _, want := range []int64{2000, 3000, 1000} {
		root[file].Data = fmt.Appendln(nil, want)
		check(want)
	}
	c.root = noDescriptors{}
	check(1000)
}

func TestGOMEMLIMITIsNoHardLimit(t *testing.T) {
	const soft = 16 << 20
	if os.Getenv("GOMEMLIMIT") != fmt.Sprint(soft) {
		child := exec.Command(os.Args[0], "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), fmt.Sprint("GOMEMLIMIT=", soft))
		if out, err := child.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		return
	}
	if Memory() != soft || Limit() <= soft || Available() <= soft {
		t.Errorf("budgets for %d bytes, a limit of %d, and %d available", Memory(), Limit(), Available())
	}
}

func TestSoftLimitDoesNotShrinkTheBudgets(t *testing.T) {
	before := debug.SetMemoryLimit(-1)
	defer debug.SetMemoryLimit(before)
	SetSoftLimit()
	if got := debug.SetMemoryLimit(-1); got != HeapLimit() || Memory() != min(before, Limit()) {
		t.Errorf("the soft limit is %d, and the budgets are for %d of %d bytes", got, Memory(), Limit())
	}
}
