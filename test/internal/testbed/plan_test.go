package testbed

import (
	"strings"
	"testing"
	"time"
)

func TestStepText(t *testing.T) {
	for text, want := range map[string]Step{
		"sigkill on 0":                  {Fault: Kill, On: Only(0)},
		"slow-syncs 1200ms on all":      {Fault: SlowSyncs, Strength: 1200, On: All},
		"low-disk 0MiB on 1,2 for 1.5s": {Fault: LowDisk, On: Only(1, 2), For: 1500 * time.Millisecond},
		"cut-link on 0 to 3,4 at 5s":    {Fault: CutLink, On: Only(0), To: Only(3, 4), At: 5 * time.Second},
	} {
		if got := MustParse(text)[0]; got != want || got.String() != text {
			t.Errorf("%q reads as %q", text, got)
		}
	}
}

func TestMalformedSteps(t *testing.T) {
	for _, text := range []string{
		"", "sigkill", "meteor on 0", "sigkill at 5s", "sigkill on leader", "sigkill on -1", "sigkill on 0 for", "sigkill on 0 until 5s",
		"sigkill 5ms on 0", "delay on 0", "delay 5 on 0", "delay 5s on 0", "delay 5ms on",
	} {
		var step Step
		if err := step.UnmarshalText([]byte(text)); err == nil {
			t.Errorf("%q reads as %q", text, step)
		}
	}
}

func TestValidate(t *testing.T) {
	for steps, want := range map[string]string{
		"sigterm on 2 for 4s; hung-syncs on 0 at 2s": "",
		"sigterm on 0 for 4s; hung-syncs on 0 at 4s": "",
		"hung-syncs on 0; frozen-volume on 0":        "",
		"low-disk 0MiB on 0; sigkill on 0":           "",
		"sigterm on 0 for 4s; hung-syncs on 0 at 2s": "cannot begin before",
		"frozen-volume on all; sigkill on 1 at 9s":   "cannot begin before",
		"sigstop on 0,1; sigkill on 1,2":             "cannot begin before",
		"sigkill on 0 at 2s; sigkill on 1 at 1s":     "in the order",
		"sigkill on 3":                               "numbered",
		"cut-link on 0 to 3":                         "numbered",
		"partition on 0 to 1":                        "single links",
		"move-leader on all":                         "one member",
		"flapping 0ms on 0":                          "positive",
		"sigkill on 0 for -1s":                       "negative",
		strings.Repeat("partition on 0;", 5):         "at most 4",
	} {
		err := Plan{Members: 3, Steps: MustParse(steps)}.Validate()
		if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", steps, err, want)
		}
	}
}

func TestFaultsAreWellDefined(t *testing.T) {
	for _, f := range faults {
		if named, _ := Named(f.Name); named != f {
			t.Errorf("two faults have the name %s", f)
		}
		if (f.Unit == "") != (len(f.Strengths) == 0) {
			t.Errorf("%s needs both a unit and strengths, or neither", f)
		}
	}
	for _, f := range Drawn(0) {
		if f.Is(Latent) {
			t.Errorf("%s is drawn", f)
		}
	}
}
