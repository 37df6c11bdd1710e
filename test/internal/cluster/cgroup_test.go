package cluster

import (
	"reflect"
	"testing"
)

func TestFindMemoryCgroup(t *testing.T) {
	for text, want := range map[string]*Cgroups{
		"0::/a/b\n":                     {cgroupV2, "/sys/fs/cgroup/a/b"},
		"5:cpu:/c\n4:memory:/a\n0::/\n": {cgroupV1, "/sys/fs/cgroup/memory/a"},
		"0::/\n4:memory:/a:b\n":         {cgroupV1, "/sys/fs/cgroup/memory/a:b"},
		"5:cpu:/c\n":                    nil,
	} {
		if got := findCgroup(text, cgroupV1, cgroupV2); !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %+v, want %+v", text, got, want)
		}
	}
}
