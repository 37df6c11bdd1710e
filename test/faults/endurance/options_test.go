package endurance

import (
	"cmp"
	"flag"
	"fmt"
	"math/rand/v2"
	"time"
)

// options are the flags of the test. The package comment describes them.
type options struct {
	duration             time.Duration
	seed                 uint64
	mode                 mode
	events, commit, logs string
}

func parseOptions() (o options) {
	flag.DurationVar(&o.duration, "duration", 2*time.Hour, "length of the staging run")
	flag.Uint64Var(&o.seed, "seed", uint64(rand.Uint32()), "seed of the plan")
	flag.StringVar((*string)(&o.mode), "mode", "", "patroni or auth")
	flag.StringVar(&o.events, "events", "", "events in place of a drawn plan")
	flag.StringVar(&o.commit, "commit", "", "commit of the programs and units")
	flag.StringVar(&o.logs, "logs", "", "directory for the logs")
	flag.Parse()
	o.mode = cmp.Or(o.mode, []mode{withPatroni, withAuth}[o.seed%2])
	return o
}

func (o options) plan() ([]event, error) {
	switch {
	case o.mode != withPatroni && o.mode != withAuth:
		return nil, fmt.Errorf("MODE=%s: want patroni or auth", o.mode)
	case o.duration < 2*time.Minute:
		return nil, fmt.Errorf("DURATION=%v: want at least 2m", o.duration)
	case o.events != "":
		return parsePlan(o.events, o.mode)
	}
	return drawPlan(o.seed, o.duration, o.mode), nil
}

func (o options) repeatCommand() string {
	command := fmt.Sprintf("make suite NAME=endurance SEED=%d MODE=%s", o.seed, o.mode)
	if o.commit != "" {
		command += " COMMIT=" + o.commit
	}
	if o.events != "" {
		return command + " EVENTS='" + o.events + "'"
	}
	return command + " DURATION=" + o.duration.String()
}
