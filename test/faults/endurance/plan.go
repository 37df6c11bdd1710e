package endurance

import (
	"math/rand/v2"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/skew"
)

// mode selects Patroni or authentication.
type mode string

const (
	withPatroni mode = "patroni"
	withAuth    mode = "auth"
)

const (
	longFault = 15 * time.Minute
	// settling is the least time between the end of a fault and the next event.
	settling = 30 * time.Second
)

// planner draws events. It takes them from a shuffled deck, so that a long run has every kind.
type planner struct {
	random *rand.Rand
	mode   mode
	deck   []event
}

// drawPlan places the long fault in the first third of the run, in which resources need not be level yet.
func drawPlan(seed uint64, length time.Duration, m mode) (plan []event) {
	p := planner{random: rand.New(rand.NewPCG(seed, 0)), mode: m}
	long := p.long(min(longFault, length/3).Truncate(time.Second))
	longAt, longIsPending := p.between(0, max(0, length/3-long.length-3*time.Minute)), true
	for at := time.Duration(0); ; {
		var e event
		if longIsPending && at >= longAt {
			e, longIsPending = long, false
		} else {
			e = p.next()
		}
		if e.at = at; at+e.length+settling > length {
			return append(plan, event{kind: quiet, at: length})
		}
		if strikesLeader := p.random.IntN(3) > 0; strikesLeader && e.disablesMember() {
			plan = append(plan, event{kind: moveLeader, target: e.target, at: at})
		}
		plan = append(plan, e)
		at += max(p.interval(), e.length+settling)
	}
}

func (p *planner) between(least, most time.Duration) time.Duration {
	return (least + time.Duration(p.random.Int64N(int64(most-least)+1))).Truncate(time.Second)
}

func (p *planner) interval() time.Duration { return p.between(time.Minute, 2*time.Minute) }

// draw returns an event of one of the kinds, on any host that suits it.
func (p *planner) draw(length time.Duration, choices ...kind) event {
	e := event{kind: skew.Pick(p.random, choices...), length: length}
	if targets := kinds[e.kind].targets; targets != nil {
		e.target = skew.Pick(p.random, targets...)
	}
	return e
}

func (p *planner) short(choices ...kind) event {
	return p.draw(p.between(5*time.Second, 45*time.Second), choices...)
}

func (p *planner) crashOf(hosts ...host) event {
	return event{kind: skew.Pick(p.random, crash, kill), target: skew.Pick(p.random, hosts...)}
}

func (p *planner) workOnClients() event {
	if p.mode == withPatroni {
		return p.draw(0, reload, switchover)
	}
	return event{kind: reload}
}

func (p *planner) next() (e event) {
	if len(p.deck) == 0 {
		p.deck = append(p.singles(), p.overlaps()...)
		p.random.Shuffle(len(p.deck), func(i, j int) { p.deck[i], p.deck[j] = p.deck[j], p.deck[i] })
	}
	e, p.deck = p.deck[0], p.deck[1:]
	return e
}

func (p *planner) singles() []event {
	const firesAlert = time.Minute + alertMargin
	events := []event{
		{kind: crash, target: skew.Pick(p.random, restartable...)},
		{kind: kill, target: skew.Pick(p.random, restartable...)},
		p.crashOf(backupHost), p.draw(0, reboot), p.short(powerCut), p.short(partition), p.short(disconnect), p.short(fullDisk),
		p.draw(firesAlert, hungDisk), p.draw(skew.Pick(p.random, 0, 5*time.Second, firesAlert), outage),
		{kind: reload}, {kind: playbook},
	}
	if p.mode == withPatroni {
		events = append(events, event{kind: switchover})
	}
	return events
}

func (p *planner) overlaps() []event {
	twoMembers := p.short(partition, hungDisk, fullDisk)
	twoMembers.during = []event{p.crashOf(without(restartable, twoMembers.target)...)}

	workDuringFault := p.short(partition, disconnect, hungDisk)
	workDuringFault.during = []event{p.workOnClients()}

	startOnFullVolume := event{kind: fullBackup, length: time.Minute, during: []event{p.crashOf(backupHost)}}

	oldDataReturnsFirst := p.draw(0, reboot, powerCut)
	missed := event{kind: quiet, length: 10 * time.Second}
	if p.mode == withPatroni {
		missed = event{kind: switchover}
	}
	oldDataReturnsFirst.during = []event{missed, {kind: outage, target: oldDataReturnsFirst.target}}

	return []event{twoMembers, workDuringFault, startOnFullVolume, oldDataReturnsFirst}
}

// long returns the long fault. The events during it keep the quorum.
func (p *planner) long(length time.Duration) event {
	e := p.draw(length, powerCut, partition, disconnect, hungDisk, fullDisk, fullBackup)
	if e.kind == fullBackup {
		e.length += alertMargin // its alert takes the whole 15 minutes
	} else {
		e.target = skew.Pick(p.random, restartable...)
	}
	for at := p.interval(); at+time.Minute < length; at += p.interval() {
		otherFault := p.short(fullBackup)
		if e.kind == fullBackup {
			otherFault = p.short(powerCut, partition, hungDisk)
		}
		inner := skew.Pick(p.random, otherFault, p.crashOf(backupHost), p.workOnClients())
		inner.at = at
		e.during = append(e.during, inner)
	}
	return e
}
