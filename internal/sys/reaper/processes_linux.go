package reaper

import (
	"bytes"
	"fmt"
	"os"
	"strconv"
)

type process struct{ pid, session int }

// children returns the children of this process, including zombies. Not every kernel has /proc/self/task/*/children.
func children() []process { return processesByParent()[os.Getpid()] }

// processesByParent returns nothing if /proc belongs to another PID namespace, whose IDs mean other processes.
func processesByParent() map[int][]process {
	if self, _ := os.Readlink("/proc/self"); self != strconv.Itoa(os.Getpid()) {
		return nil
	}
	byParent := map[int][]process{}
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil {
			continue
		}
		stat, _ := os.ReadFile("/proc/" + e.Name() + "/stat") // "pid (name) state parent group session ...", or empty if the process is gone
		var state string
		var parent, group, session int
		if _, err := fmt.Sscan(string(stat[bytes.LastIndexByte(stat, ')')+1:]), &state, &parent, &group, &session); err == nil {
			byParent[parent] = append(byParent[parent], process{pid, session})
		}
	}
	return byParent
}
