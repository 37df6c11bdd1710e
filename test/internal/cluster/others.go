package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"
)

// clockTicks is Linux's USER_HZ, 100 on every platform Go runs on.
const clockTicks = 100

// WatchOthers looks once a second how much time the processors spend on programs that this process did not start: what disturbs a
// measurement. stop ends that, and returns the most that others took of one processor in any second. Programs that start later count as
// others, and those that run must not end.
func WatchOthers() (stop func() (most float64, err error), err error) {
	own, err := family()
	if err != nil {
		return nil, err
	}
	before, err := usedByOthers(own)
	if err != nil {
		return nil, err
	}
	end, ended := make(chan struct{}), make(chan error, 1)
	most := 0.0
	go func() {
		tick := time.NewTicker(time.Second)
		defer tick.Stop()
		for last := time.Now(); ; {
			select {
			case <-tick.C:
			case <-end:
				ended <- nil
				return
			}
			used, err := usedByOthers(own)
			if err != nil {
				ended <- err
				return
			}
			now := time.Now()
			most = max(most, (used-before).Seconds()/now.Sub(last).Seconds())
			last, before = now, used
		}
	}()
	return func() (float64, error) {
		close(end)
		err := <-ended
		return most, err
	}, nil
}

// usedByOthers is how long the processors have worked for others than these processes, since the machine started.
func usedByOthers(own []int) (time.Duration, error) {
	used, err := busy()
	for _, pid := range own {
		if err != nil {
			break
		}
		var mine time.Duration
		mine, err = processorTime(pid)
		used -= mine
	}
	return used, err
}

// family are this process and all that it started, directly or not.
func family() ([]int, error) {
	stats, err := filepath.Glob("/proc/[0-9]*/stat")
	if err != nil {
		return nil, err
	}
	children := map[int][]int{}
	for _, path := range stats {
		fields, err := processFields(path)
		if err != nil {
			continue // it has just ended
		}
		pid, _ := strconv.Atoi(filepath.Base(filepath.Dir(path)))
		parent, _ := strconv.Atoi(fields[1])
		children[parent] = append(children[parent], pid)
	}
	own := []int{os.Getpid()}
	for i := 0; i < len(own); i++ {
		own = append(own, children[own[i]]...)
	}
	return own, nil
}

// busy is how long the processors have worked since the machine started, all together. What its host took from it counts too.
func busy() (time.Duration, error) {
	text, err := os.ReadFile("/proc/stat")
	if err != nil {
		return 0, err
	}
	line, _, _ := strings.Cut(string(text), "\n")
	fields := strings.Fields(line) // cpu user nice system idle iowait irq softirq steal ...
	if len(fields) < 9 {
		return 0, fmt.Errorf("/proc/stat: %q has fewer than 9 fields", line)
	}
	return sumTicks(fields[1], fields[2], fields[3], fields[6], fields[7], fields[8])
}

// processorTime is what a process has used.
func processorTime(pid int) (time.Duration, error) {
	fields, err := processFields(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return 0, err
	}
	return sumTicks(fields[11], fields[12]) // the 14th and 15th field of all: utime and stime
}

// processFields are the fields of /proc/PID/stat after the name, which is in parentheses and may hold anything.
func processFields(path string) ([]string, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	fields := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
	if len(fields) < 13 {
		return nil, fmt.Errorf("%s: %d fields", path, len(fields))
	}
	return fields, nil
}

func sumTicks(fields ...string) (time.Duration, error) {
	var ticks int64
	for _, f := range fields {
		v, err := strconv.ParseInt(f, 10, 64)
		if err != nil {
			return 0, err
		}
		ticks += v
	}
	return time.Duration(ticks) * time.Second / clockTicks, nil
}
