package testbed

import (
	"errors"
	"fmt"
	"slices"
	"time"
)

// MaxSteps keeps a plan short enough to understand when it fails.
const MaxSteps = 4

// A Plan is what happens to a cluster. A suite embeds it in a type that adds the settings of its clients.
type Plan struct {
	Members int    `yaml:"members"`
	Steps   []Step `yaml:"steps,omitempty"` // in the order in which they begin
}

// Describe returns the plan on one line.
func (p Plan) Describe() string {
	text := fmt.Sprint(p.Members, " members")
	for _, step := range p.Steps {
		text += fmt.Sprint("; ", step)
	}
	return text
}

// Has reports whether a step has the fault.
func (p Plan) Has(fault *Fault) bool {
	return slices.ContainsFunc(p.Steps, func(s Step) bool { return s.Fault == fault })
}

// LastStart returns the time at which the last step begins.
func (p Plan) LastStart() time.Duration {
	if len(p.Steps) == 0 {
		return 0
	}
	return p.Steps[len(p.Steps)-1].At
}

// TryAdd appends a step if the plan remains valid, and reports whether it did.
func (p *Plan) TryAdd(step Step) bool {
	if p.checkNext(step) != nil {
		return false
	}
	p.Steps = append(p.Steps, step)
	return true
}

// Validate returns an error if the plan cannot be played as it is written.
func (p Plan) Validate() error {
	if p.Members < 1 || p.Members > maxMembers {
		return fmt.Errorf("the plan has %d members, want 1 to %d", p.Members, maxMembers)
	}
	for i, step := range p.Steps {
		if err := (Plan{p.Members, p.Steps[:i]}).checkNext(step); err != nil {
			return fmt.Errorf("step %q: %w", step, err)
		}
	}
	return nil
}

func (p Plan) checkNext(step Step) error {
	needsStrength := len(step.Fault.Strengths) > 0 && !slices.Contains(step.Fault.Strengths, 0)
	switch {
	case len(p.Steps) >= MaxSteps:
		return fmt.Errorf("a plan has at most %d steps", MaxSteps)
	case step.On == 0 || !step.On.Fits(p.Members) || !step.To.Fits(p.Members):
		return fmt.Errorf("the members are numbered from 0 to %d", p.Members-1)
	case step.To != 0 && step.Fault.Affects != OneLink:
		return errors.New("only a fault of single links names peers")
	case step.Fault.Is(OneMember) && len(step.On.Among(p.Members)) > 1:
		return errors.New("the fault applies to one member")
	case step.Strength < 0 || step.For < 0:
		return errors.New("the strength and the duration must not be negative")
	case step.Strength == 0 && needsStrength:
		return errors.New("the strength must be positive")
	case step.At < p.LastStart():
		return errors.New("the steps must be in the order in which they begin")
	}
	for _, earlier := range p.Steps {
		overlaps := earlier.Lasts() || earlier.At+earlier.For > step.At
		if overlaps && earlier.competesWith(step) {
			return fmt.Errorf("it cannot begin before %q has ended", earlier)
		}
	}
	return nil
}
