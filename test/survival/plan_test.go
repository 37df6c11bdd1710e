package survival

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

const (
	members          = 3
	actorsPerVersion = 18
)

var (
	versions = []string{"3.4", "3.5", "3.6", "3.7"}
	prefixes = []string{"busy", "rare", "idle"}
)

// A plan numbers the members from the first leader.
type plan struct {
	fault     fault
	faulty    []int
	duration  time.Duration
	passwords bool
	notify    time.Duration // the interval of progress notifications
	delay     time.Duration // from the start of the fault to its first step

	before, during, after []string // see testbed.step
	actors                []actor
}

// An actor is one client. The exported fields are the input of the program in clientretry/client/application.
type actor struct {
	Name, Kind, Prefix, Options string
	User, Password              string
	Endpoints                   []string
	Revision                    int64

	version string
	member  int
}

func (a actor) has(option string) bool { return strings.Contains(a.Options, option) }
func (a actor) waits() bool            { return a.Kind == "lock" || a.Kind == "campaign" }

func (a actor) String() string {
	return fmt.Sprintf("%s %s with clientv3 %s on member %d%s", a.Kind, a.Prefix, a.version, a.member, a.Options)
}

func (p plan) String() string {
	return fmt.Sprintf("%s %v for %v, passwords: %t, notifications: %v; before: %v; from %v on: %v; after: %v",
		p.fault.name, p.faulty, p.duration, p.passwords, p.notify, p.before, p.delay, p.during, p.after)
}

func (p plan) keepsQuorum() bool { return len(p.faulty) == 1 }

func pick[T any](r *rand.Rand, choices ...T) T { return choices[r.IntN(len(choices))] }

func drawPlan(seed uint64) plan {
	r := rand.New(rand.NewPCG(seed, 0))
	p := plan{
		fault:     pick(r, isolate, isolate, isolate, kill, kill, freeze, stall, blackHole),
		faulty:    r.Perm(members)[:pick(r, 1, 1, 1, 2, 2, 3)],
		duration:  pick[time.Duration](r, 2200, 3000, 6000, 6000, 12000, 22000) * time.Millisecond,
		passwords: r.IntN(2) == 0,
		notify:    pick(r, time.Second, time.Hour, time.Hour),
		delay:     pick[time.Duration](r, 0, 0, 1000, 1900) * time.Millisecond,
	}
	steps := []string{"busy", "busy", "busy", "rare", "other", "other", "delete", "election", "compact", "compact-older", "progress"}
	if p.passwords {
		steps = append(steps, "same-password", "add-role")
	}
	draw := func(n int) (drawn []string) {
		for range n {
			drawn = append(drawn, pick(r, steps...))
		}
		return drawn
	}
	p.before, p.after = draw(r.IntN(12)), draw(5)
	if p.keepsQuorum() {
		p.during = slices.Concat([]string{"other"}, draw(8))
	} else if r.IntN(4) == 0 {
		p.duration = time.Minute
	}
	for _, version := range versions {
		for i := range actorsPerVersion {
			p.actors = append(p.actors, drawActor(r, actor{Name: fmt.Sprint("a", len(p.actors)), version: version, member: i % members}))
		}
	}
	if p.fault.name == isolate.name && p.keepsQuorum() && p.faulty[0] != 0 && seed%2 == 1 {
		p.fault = cutLink // unlike an isolated member, this one also moves plain watches
	}
	return p
}

func drawActor(r *rand.Rand, a actor) actor {
	options := []string{"one-endpoint", "require-leader"}
	switch a.Kind = pick(r, "watch", "watch", "watch", "watch", "watch", "lock", "campaign", "observe"); a.Kind {
	case "watch":
		a.Prefix = pick(r, prefixes...)
		options = append(options, "revision", "previous", "notify-progress", "request-progress", "created", "fragment", "deletes", "shared")
	case "observe":
		a.Prefix = "election"
	default:
		a.Prefix = a.Name
	}
	for _, option := range options {
		if r.IntN(4) == 0 {
			a.Options += ", " + option
		}
	}
	return a
}
