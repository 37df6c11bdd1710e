package lifecycle

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

// stepsPerPlan includes the first step, which sets the cluster up.
const stepsPerPlan = 11

// Plan is the sequence of steps that a seed stands for.
type Plan struct {
	Seed  uint64
	steps []step
}

// step is one procedure with all its choices made.
type step struct {
	kind    string
	mistake mistake
	text    string
	// scenarios are those that this step completes.
	scenarios []scenario
	// key and value are written before the procedure, so that no two steps have the same data. An empty value deletes the key.
	key, value string
	do         func(*run)
	after      *model
}

// kind is a documented procedure.
type kind struct {
	name string
	// mistakes are the ways in which the operator may get the procedure wrong.
	mistakes []mistake
	// weight is the relative probability of the procedure in a state, 0 if it is not possible.
	weight func(*model) int
	// plan makes the choices, describes them, and changes the model. It returns what the operator does.
	plan func(*model, *choices) func(*run)
}

var kinds = []kind{
	grow, shrink, replaceMember, wipeDisk, startOnWrongDirectory,
	enableAuth, disableAuth, changeUsers,
	enableTLS, renewCertificates, rotateCA, revokeClient, revokeMember,
	saveSnapshot, restoreSnapshot, startBackup, restoreBackup,
	recoverQuorum, forceNewCluster, siteFailover, migrate, takeOver, upgrade, enableCompression,
}

// mistake is an operator's error during a procedure. The operator notices it and then completes the procedure.
type mistake string

const (
	noMistake      mistake = ""
	twice          mistake = "twice"
	interrupted    mistake = "interrupted"
	wrongDirectory mistake = "wrong directory"
)

// choices is the only source of randomness for a step.
type choices struct {
	*rand.Rand
	*step
	number int // of the step
}

func (c *choices) describe(format string, args ...any) { c.text += fmt.Sprintf(format, args...) }

func (c *choices) oneIn(n int) bool { return c.IntN(n) == 0 }

// delay is how long a command runs before it is interrupted. On an idle machine, the longest delays let it finish.
func (c *choices) delay() time.Duration { return time.Duration(c.IntN(40)) * time.Millisecond }

func pick[T any](c *choices, from ...T) T { return from[c.IntN(len(from))] }

// pickSome returns n different elements in random order.
func pickSome[T any](c *choices, n int, from []T) []T {
	from = slices.Clone(from)
	c.Shuffle(len(from), func(i, j int) { from[i], from[j] = from[j], from[i] })
	return from[:n]
}

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// weightIf is for the weight functions of kinds.
func weightIf(possible bool, weight int) int {
	if !possible {
		return 0
	}
	return weight
}

// NewPlan returns the plan of a seed. It starts no process.
func NewPlan(seed uint64) Plan {
	p, m, rng := Plan{Seed: seed}, newModel(), rand.New(rand.NewPCG(seed, 0))
	for number := range stepsPerPlan {
		c := &choices{Rand: rng, step: &step{}, number: number}
		k := setUp
		if number > 0 {
			k = p.nextKind(m, rng)
			planWrite(m, c)
		}
		if len(k.mistakes) > 0 && c.oneIn(2) {
			c.mistake = pick(c, k.mistakes...)
		}
		c.kind = k.name
		c.do = k.plan(m, c)
		if len(m.outdated) > 0 { // bugs are planted only in the current build
			c.scenarios = nil
		}
		c.after = m.clone()
		p.steps = append(p.steps, *c.step)
	}
	return p
}

// nextKind draws a possible procedure. Each use of a kind lowers its weight, so that many different features meet in one plan.
func (p Plan) nextKind(m *model, rng *rand.Rand) kind {
	var lots []int
	for i, k := range kinds {
		weight := 4 * k.weight(m)
		for _, s := range p.steps {
			if s.kind == k.name {
				weight = (weight + 2) / 3
			}
		}
		lots = append(lots, slices.Repeat([]int{i}, weight)...)
	}
	return kinds[lots[rng.IntN(len(lots))]]
}

func planWrite(m *model, c *choices) {
	c.key = fmt.Sprintf("%s%d", dataPrefix, c.IntN(5))
	if _, exists := m.keys[c.key]; exists && c.oneIn(3) {
		delete(m.keys, c.key)
		return
	}
	c.value = fmt.Sprintf("written before step %d", c.number)
	if c.number%2 == 0 { // large enough for compression
		c.value += strings.Repeat(".", 1500)
	}
	m.keys[c.key] = c.value
}

func (s step) String() string {
	if s.mistake != noMistake {
		return fmt.Sprintf("%s: %s [mistake: %s]", s.kind, s.text, s.mistake)
	}
	return s.kind + ": " + s.text
}

// String lists the steps, one on each line.
func (p Plan) String() string {
	var b strings.Builder
	for i, s := range p.steps {
		fmt.Fprintf(&b, "%4d. %s\n", i, s)
	}
	return b.String()
}
