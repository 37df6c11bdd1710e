package vitals

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"syscall"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Volumes tests the directories of a member. The zero value tests none.
type Volumes struct {
	tests  map[string]Test // by the volumes' names in findings
	probes Probes[string]
}

// Watch names the member's files, which it must have opened. It must be called before Probe.
func (v *Volumes) Watch(files env.FS, electionTimeout time.Duration) {
	// Saving a vote takes two syncs, and a candidate starts a new term after one or two election timeouts, so a slower voter misses
	// the first campaign. The minimum allows for scheduling delays.
	limit := max(electionTimeout*3/4, 250*time.Millisecond)
	data := NewDirectory(files.MapPath(""), datadir.Identity, datadir.HardState, datadir.State)
	wal := NewDirectory(files.MapPath(datadir.WAL), "*.log")
	v.tests = map[string]Test{
		"data directory": {Run: func() error { return data.Test(limit) }},
		"WAL":            {Run: func() error { return wal.Test(limit) }},
	}
}

// Probe returns [peerpb.Vitals.PendingWrites], and at most one problem. Every user may see the problem, so it names no path.
func (v *Volumes) Probe() (milliseconds map[string]int64, problems []*peerpb.Problem) {
	milliseconds = map[string]int64{}
	var lost, unwritable *peerpb.Problem
	pending := v.probes.Pending(v.tests)
	for _, name := range slices.Sorted(maps.Keys(pending)) { // the data directory comes last and takes precedence, because it contains the WAL
		p := pending[name]
		milliseconds[name] = p.For.Milliseconds()
		if errors.Is(p.Err, ErrLost) {
			lost = &peerpb.Problem{Kind: peerpb.Problem_FILES_LOST, Text: fmt.Sprintf("has lost its %s: %v", name, ErrLost)}
		} else if errno, failed := errors.AsType[syscall.Errno](p.Err); failed {
			unwritable = &peerpb.Problem{Kind: peerpb.Problem_UNWRITABLE, Text: fmt.Sprintf("cannot write to its %s: %v", name, errno)}
		}
	}
	if p := cmp.Or(lost, unwritable); p != nil {
		problems = append(problems, p)
	}
	return milliseconds, problems
}
