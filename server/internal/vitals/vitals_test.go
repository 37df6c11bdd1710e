package vitals

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"
)

// The tests run on the fake clock of synctest.

func TestSyncsAreSampledByTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		syncFor := func(total, each time.Duration) time.Duration {
			for range total / each {
				time.Sleep(each)
				r.WALSync(each)
			}
			return time.Duration(r.Vitals().WalSync.MedianNs)
		}
		const fast, slow = time.Millisecond, 100 * time.Millisecond
		syncFor(time.Minute, fast)
		if median := syncFor(5*time.Second, slow); median != fast {
			t.Errorf("a short spike moves the median to %v", median)
		}
		if median := syncFor(30*time.Second, slow); median != slow {
			t.Errorf("the many earlier syncs hide a slow disk: the median is %v", median)
		}
		if len(r.syncs) != maxSamples {
			t.Errorf("%d samples are kept", len(r.syncs))
		}
		r.RoundTrip(7, slow)
		if got := r.Vitals().RoundTrips[7].GetMedianNs(); got != int64(slow) {
			t.Errorf("the round trip takes %d ns", got)
		}
		time.Sleep(syncWindow + time.Second)
		if v := r.Vitals(); v.WalSync != nil || len(v.RoundTrips) > 0 {
			t.Errorf("old samples are still reported: %v", v)
		}
	})
}

func TestReaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Recorder
		for i := range 1000 {
			r.ExpensiveRead(Client{fmt.Sprint("192.0.2.1:", i), "ann"}, []byte("/large/"), nil, 1000)
			r.ExpensiveRead(Client{"192.0.2.1:1", "ann"}, []byte("/small/"), nil, 1)
			r.ExpensiveRead(Client{"192.0.2.1:1", fmt.Sprint("user", i)}, nil, nil, 10)
		}
		time.Sleep(readPeriod)
		list := r.Vitals().Readers
		if first := list[0]; first.Reads != 2000 || first.WorkBytes != 1_001_000 || string(first.Key) != "/large/" || string(first.Address) != "192.0.2.1:999" {
			t.Errorf("the heaviest reader is %v", first)
		}
		if len(list) != reportedReaders || len(r.readers.clients) != maxReaders {
			t.Errorf("%d of %d readers are reported", len(list), len(r.readers.clients))
		}
		time.Sleep(readPeriod)
		if list := r.Vitals().Readers; len(list) > 0 {
			t.Errorf("old reads are still reported: %v", list)
		}
	})
}
