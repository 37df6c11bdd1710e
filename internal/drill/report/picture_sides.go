package report

import (
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

const (
	// sideColumns is coarser than the other panels, because each side has only a part of the writes.
	sideColumns = 100
	lockLane    = 20
)

// sides draws the acknowledged writes of the majority and of the minority, with each side's time without service below.
func (p *picture) sides() {
	t := p.report.Timeline
	if len(p.report.Partitions) == 0 || len(t.Points) == 0 {
		return
	}
	p.title("Writes by side", "acknowledged per second", key{"majority", "majority"}, key{"minority", "minority"})
	each := (len(t.Points) + sideColumns - 1) / sideColumns
	highest := 0.0
	for _, partition := range p.report.Partitions {
		for _, side := range partition.sides() {
			highest = max(highest, slices.Max(t.writeRates(side.Members, each)))
		}
	}
	ticks := countTicks(highest)
	y := scale{low: 0, high: ticks[len(ticks)-1].value, start: p.y + plotHeight, stop: p.y}
	p.grid(ticks, y)
	p.y += plotHeight
	width := time.Duration(each) * t.Step
	for _, partition := range p.report.Partitions {
		for lane, side := range partition.sides() {
			var writes curve
			for i, rate := range t.writeRates(side.Members, each) {
				if from := time.Duration(i) * width; from >= partition.Context.Begin && from+width <= partition.Context.End {
					writes.add(p.x.time(from), p.x.time(from+width), y.at(rate))
				}
			}
			p.path("side-writes "+side.name, writes.path())
			p.outage(side, partition.Context, p.y+float64(lane)*laneHeight)
		}
	}
	p.y += 2 * laneHeight
}

// writeRates returns the writes per second of some members, in columns of each steps.
func (t Timeline) writeRates(members []string, each int) []float64 {
	writes := make([]int, len(t.Points))
	for _, side := range t.Sides {
		if slices.Contains(members, side.Member) {
			for i, n := range side.Writes[:min(len(side.Writes), len(writes))] {
				writes[i] += n
			}
		}
	}
	return rates(writes, t.Step, len(writes), each)
}

// outage draws a bar below y, and the longest label that fits into the context of its round.
func (p *picture) outage(side namedSide, context Span, y float64) {
	from, to := p.interval(side.Outage)
	p.rect("hold "+side.name, from, y+16, to-from, 2)
	length := display.Duration(side.Outage.End - side.Outage.Begin)
	p.firstFitting("side-note "+side.name, from, p.x.time(context.End), y+13,
		side.name+" ("+display.Printable(display.List(side.Members))+"): no writes for "+length, "no writes for "+length, length)
}

func (p *picture) firstFitting(class string, from, to, y float64, labels ...string) {
	if i := slices.IndexFunc(labels, func(label string) bool { return fits(label, from, to) }); i >= 0 {
		p.text(class, "start", from, y, labels[i])
	}
}

// lock draws each tenure of the lock in the lane of its holder's side.
func (p *picture) lock() {
	if len(p.report.Partitions) == 0 || len(p.report.Timeline.Holds) == 0 {
		return
	}
	p.title("Lock holder", "by the member of its endpoint", key{"majority", "majority"}, key{"minority", "minority"})
	for _, partition := range p.report.Partitions {
		for lane, side := range partition.sides() {
			for _, h := range p.report.Timeline.Holds {
				inContext := h.Begin >= partition.Context.Begin && h.Begin < partition.Context.End
				if inContext && slices.Contains(side.Members, h.Member) {
					p.hold(h, side.name, p.y+float64(lane)*lockLane)
				}
			}
		}
	}
	p.y += 2 * lockLane
}

func (p *picture) hold(h Hold, class string, y float64) {
	const height = 16
	from, to := p.interval(h.Span)
	p.rect("hold "+class, from, y, to-from, height)
	if name := short(h.Member, 16); textWidth(name)+2 <= to-from {
		p.text("on", "middle", (from+to)/2, y+12, name)
	}
	if until := p.x.time(h.Believed); until > to {
		p.line("believed "+class, to, y+height-1, until, y+height-1)
		if h.Rejected {
			p.firstFitting("side-note "+class, to+4, until, y+11,
				"the holder on "+short(h.Member, 16)+" has lost the lock: its late write is rejected", "late write rejected")
		}
	}
}
