package kubeload

import (
	"math"
	"testing"
	"time"
)

func near(got, want float64) bool { return math.Abs(got-want) <= 0.05*want }

func TestScheduleOfFiveThousandNodes(t *testing.T) {
	p := FiveThousandNodes.Scaled(0.01)
	s := newSchedule(p)
	writes := map[int]int{} // of the pods that exist
	for c := range s.initial {
		if c.kind == Pod {
			writes[c.id] = startWrites
		}
	}
	const seconds = 600
	var counts [kindCount]float64
	for s.now < podWarmUp+seconds*time.Second {
		c := s.next()
		if s.now > podWarmUp {
			counts[c.kind]++
		}
		if c.kind != Pod {
			continue
		}
		writes[c.id]++
		if c.remove != (writes[c.id] == 8) {
			t.Fatalf("write %d of pod %d: delete is %v", writes[c.id], c.id, c.remove)
		}
		if c.remove {
			delete(writes, c.id)
		}
	}
	for kind, want := range [kindCount]float64{Lease: 500, Node: 16.7, Pod: 400, Event: 150} {
		if got := counts[kind] / seconds; !near(got, want) {
			t.Errorf("%s: %.1f writes per second, want %v", kinds[kind].prefix, got, want)
		}
	}
	if most := p.Pods + podWrites*p.PodsPerSecond; len(writes) < p.Pods || len(writes) > most {
		t.Errorf("%d pods exist, want %d to %d", len(writes), p.Pods, most)
	}
}

func TestHalfOfTheLargeValuesAreHistory(t *testing.T) {
	const size = 1e9
	var total, live float64
	seen := map[name]bool{}
	for c := range newSchedule(Profile{LargeBytes: size}).initial {
		if c.size() < 10_000 || c.size() > 100_000 {
			t.Fatalf("a value has %d bytes", c.size())
		}
		total += float64(c.size())
		if !seen[c.name] {
			seen[c.name], live = true, live+float64(c.size())
		}
	}
	if total < size || !near(total, size) || !near(live, size/2) {
		t.Errorf("%.0f bytes, of which %.0f are live", total, live)
	}
}
