package main

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/tools/sim"
)

// Without the bug that was planted the seed passes: the command that repeats a failure plants it, too.
func TestRepeatPlantsTheBug(t *testing.T) {
	for planted, want := range map[string]string{
		"":                 "go run -C test/tools ./sim/cmd/sim -seed 7 -horizon 2s -trace",
		"ack-before-fsync": "go run -C test ./faults/zoo -bug ack-before-fsync -- -seed 7 -horizon 2s -trace",
	} {
		if got := (options{planted: planted}).repeat(7, 2*time.Second); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// A shorter run may fail in another way. Whoever repeats it would take that for chance.
func TestRepetitionSaysHowItEnds(t *testing.T) {
	result := func(violation string) sim.Result {
		return sim.Result{Seed: 7, Options: sim.Options{Faulty: 2 * time.Second}, Violation: violation}
	}
	const same = "seed 7 fails within 2s: repeat with: go run -C test/tools ./sim/cmd/sim -seed 7 -horizon 2s -trace"
	for violation, want := range map[string]string{"at 2.9 s: a": same, "at 3.9 s: b": same + "\n    which ends with: at 3.9 s: b"} {
		if got := (options{}).repetition(result("at 2.9 s: a"), result(violation)); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}
