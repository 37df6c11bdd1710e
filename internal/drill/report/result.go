package report

import (
	"fmt"
	"slices"
)

// Result is what a drill has established about a guarantee or a premise.
type Result int

const (
	Unknown       Result = iota // there is no evidence, so the drill cannot pass
	Held                        // the evidence confirms it
	Broken                      // the evidence shows a violation; never the result of a premise
	NotApplicable               // the cluster does not give this guarantee
)

var resultNames = []string{Unknown: "unknown", Held: "held", Broken: "violated", NotApplicable: "not applicable"}

func (r Result) String() string { return resultNames[r] }

// IsHeld reports whether the result is [Held].
func (r Result) IsHeld() bool { return r == Held }

// MarshalText implements [encoding.TextMarshaler].
func (r Result) MarshalText() ([]byte, error) { return []byte(r.String()), nil }

// UnmarshalText implements [encoding.TextUnmarshaler].
func (r *Result) UnmarshalText(text []byte) error {
	i := slices.Index(resultNames, string(text))
	if i < 0 {
		return fmt.Errorf("the result %q is not one of %q", text, resultNames)
	}
	*r = Result(i)
	return nil
}

// Premise is something that must have happened for a drill to have tested what it claims.
type Premise struct {
	Claim    string `json:"claim"` // "the fault struck its targets"
	Result   Result `json:"result"`
	Evidence string `json:"evidence"`         // a sentence on what the drill saw
	Advice   string `json:"advice,omitempty"` // a sentence on what to change, unless the premise held
}

// Unproven returns the first premise that lacks evidence, or nil. Later premises depend on earlier ones.
func (r *Report) Unproven() *Premise {
	if i := slices.IndexFunc(r.Premises, func(p Premise) bool { return p.Result != Held }); i >= 0 {
		return &r.Premises[i]
	}
	return nil
}

// Unchecked returns the first guarantee whose result is unknown, or nil.
func (r *Report) Unchecked() *Check {
	if i := slices.IndexFunc(r.Checks, func(c Check) bool { return c.Result == Unknown }); i >= 0 {
		return &r.Checks[i]
	}
	return nil
}
