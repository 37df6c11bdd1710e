package apply

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// A false confirmation would quarantine a sound file. Commits reuse pages and compactions delete rows while the check runs.
func TestVerifyBesideCommits(t *testing.T) {
	r := newRig(t, RequestID{Member: 1})
	var durable, checks atomic.Uint64
	var stop atomic.Bool
	var checking sync.WaitGroup
	defer checking.Wait()
	defer stop.Store(true)
	checking.Go(func() {
		for ; !stop.Load(); checks.Add(1) {
			if err := Verify(r.db, durable.Load()); err != nil {
				t.Error(err)
				return
			}
		}
	})
	for i := 0; (i < 300 || checks.Load() < 50) && !t.Failed(); i++ {
		for j := range 10 {
			r.commit(putOf(fmt.Sprint((i*7+j)%200), strings.Repeat("v", (i*131+j*977)%6000)))
		}
		if i%40 == 39 {
			r.commit(compactOf(r.m.Revision() - 20))
		}
		r.m.CompactStep()
		r.flush()
		index, _ := r.m.Applied()
		durable.Store(index)
	}
}
