package load

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/drill/history"
)

// TestLongestGap checks that the gap is exact however rarely it is read, and excludes the time before the first write.
func TestLongestGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := NewRecorder("p/", []string{"n1"}, 1, &counting{})
		for _, pause := range []time.Duration{time.Minute, time.Second, time.Millisecond} {
			time.Sleep(pause)
			r.End(&history.Op{Member: "n1", Kind: history.Put, Outcome: history.OK})
		}
		if got := r.Totals().LongestGap; got != time.Second {
			t.Errorf("the longest gap is %v, want 1s", got)
		}
	})
}
