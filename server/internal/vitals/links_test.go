package vitals

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/transport/peerpb"
)

func TestAnOutageDoesNotCountAgainstLargePackets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const peer = 2
		ended := make(chan struct{})
		defer close(ended)
		hang := func(uint64) error {
			<-ended
			return nil
		}
		var links Links
		overdue := func(lastPing time.Time) (ping, dial bool) {
			v := &peerpb.Vitals{LastPings: map[uint64]int64{peer: lastPing.UnixMilli()}}
			links.Probe(v, []uint64{peer}, hang, hang)
			return v.PendingPings[peer] >= ProbeTimeout.Milliseconds(), v.PendingDials[peer] >= ProbeTimeout.Milliseconds()
		}
		cut := time.Now()
		overdue(cut)
		time.Sleep(10 * time.Second)
		if ping, dial := overdue(cut); !ping || !dial {
			t.Errorf("during the outage, the ping is overdue: %v, and the dial: %v", ping, dial)
		}
		if ping, dial := overdue(time.Now()); ping || dial {
			t.Errorf("right after the outage, the ping is overdue: %v, and the dial: %v", ping, dial)
		}
		time.Sleep(ProbeTimeout)
		if ping, dial := overdue(time.Now()); !ping || !dial {
			t.Errorf("on a link that carries only small packets, the ping is overdue: %v, and the dial: %v", ping, dial)
		}
	})
}
