package testbed

import (
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// A Step applies a fault to members for some time. The package comment describes its text.
type Step struct {
	Fault    *Fault
	Strength int // in the fault's unit
	On       Set
	To       Set           // the peers for a fault of single links; empty: the next member
	At       time.Duration // since the start of the plan
	For      time.Duration // 0: until the cluster is healed
}

// Lasts reports whether the step continues until the cluster is healed.
func (s Step) Lasts() bool { return s.For == 0 }

// Peers returns the other ends of the links that a fault of single links affects on one member, in a cluster of the given size.
func (s Step) Peers(member, size int) Set {
	if s.To != 0 {
		return s.To
	}
	return Only((member + 1) % size)
}

// competesWith reports whether two steps cannot be in place at the same time.
func (s Step) competesWith(other Step) bool {
	return s.On&other.On != 0 && s.Fault.excludes(other.Fault)
}

func (s Step) String() string {
	text := s.Fault.Name
	if s.Fault.Unit != "" {
		text += fmt.Sprintf(" %d%s", s.Strength, s.Fault.Unit)
	}
	text += fmt.Sprint(" on ", s.On)
	if s.To != 0 {
		text += fmt.Sprint(" to ", s.To)
	}
	if s.At != 0 {
		text += fmt.Sprint(" at ", s.At)
	}
	if s.For != 0 {
		text += fmt.Sprint(" for ", s.For)
	}
	return text
}

// MarshalText implements [encoding.TextMarshaler].
func (s Step) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (s *Step) UnmarshalText(text []byte) error {
	*s = Step{}
	if err := s.parse(strings.Fields(string(text))); err != nil {
		return fmt.Errorf("step %q: %w", text, err)
	}
	return nil
}

// MustParse returns the steps in a text that separates them with semicolons. It is for constants, and panics on an error.
func MustParse(text string) (steps []Step) {
	for item := range strings.FieldsFuncSeq(text, func(r rune) bool { return r == ';' }) {
		var step Step
		if err := step.UnmarshalText([]byte(item)); err != nil {
			panic(err)
		}
		steps = append(steps, step)
	}
	return steps
}

var errStepSyntax = errors.New("want FAULT [STRENGTH] on MEMBERS [to MEMBERS] [at TIME] [for DURATION]")

func (s *Step) parse(words []string) (err error) {
	if len(words) < 3 {
		return errStepSyntax
	}
	if s.Fault, err = Named(words[0]); err != nil {
		return err
	}
	words = words[1:]
	if unit := s.Fault.Unit; unit != "" {
		number, hasUnit := strings.CutSuffix(words[0], unit)
		if s.Strength, err = strconv.Atoi(number); err != nil || !hasUnit {
			return fmt.Errorf("want a strength such as %d%s", s.Fault.Strengths[0], unit)
		}
		words = words[1:]
	}
	if words[0] != "on" || len(words)%2 != 0 {
		return errStepSyntax
	}
	for clause := range slices.Chunk(words, 2) {
		if err := s.parseClause(clause[0], clause[1]); err != nil {
			return err
		}
	}
	return nil
}

func (s *Step) parseClause(keyword, value string) (err error) {
	switch keyword {
	case "on":
		err = s.On.UnmarshalText([]byte(value))
	case "to":
		err = s.To.UnmarshalText([]byte(value))
	case "at":
		s.At, err = time.ParseDuration(value)
	case "for":
		s.For, err = time.ParseDuration(value)
	default:
		err = errStepSyntax
	}
	return err
}
