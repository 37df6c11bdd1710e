package lifecycle

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// operator has the settings of the person who types the commands, and of the clients that this person manages.
type operator struct {
	quorumctl string
	// https is set once all clients have been moved to https:// endpoints.
	https bool
	// root is used by the checks, app by the workload.
	root, app  credentials
	transcript []string
}

func (o *operator) init() {
	o.root.setLogin(login{rootUser, firstRootPassword})
	o.app.setLogin(login{appUser, appPassword})
}

func (o *operator) record(format string, args ...any) {
	o.transcript = append(o.transcript, time.Now().Format("15:04:05.000 ")+fmt.Sprintf(format, args...))
}

// transient matches the errors after which an operator repeats a command: elections, timeouts, and membership changes that have to
// wait until all members are connected. Any other error fails the run.
var transient = regexp.MustCompile(`deadline exceeded|request timed out|leader changed|no leader|not leader|unhealthy cluster|` +
	`not enough started members|connection refused|error reading from server|server stopped|` +
	`in sync with leader|cannot be (asked|reached) at its client URLs`)

// clientFlags are the global flags of quorumctl for the given members.
func (r *run) clientFlags(members []*machine) []string {
	scheme, flags := "http://", []string{"--user=" + rootUser + ":" + r.operator.root.login.Load().password}
	if r.operator.https {
		scheme, flags = "https://", append(flags, r.pki.operatorFlags()...)
	}
	var endpoints []string
	for _, m := range members {
		endpoints = append(endpoints, scheme+m.clientAddr)
	}
	return append(flags, "--endpoints="+strings.Join(endpoints, ","))
}

// command is a call of quorumctl.
type command struct {
	args  []string
	input string
	// done is a part of the error that the command reports if it has already taken effect.
	done string
}

// online returns a command with the endpoints of the running members and the operator's credentials.
func (r *run) online(args ...string) command {
	var running []*machine
	for _, m := range r.members() {
		if m.mustRun {
			running = append(running, m)
		}
	}
	return command{args: append(args[:len(args):len(args)], r.clientFlags(running)...)}
}

// offline returns a command that works on files.
func offline(args ...string) command { return command{args: args} }

func (c command) orAlready(done string) command {
	c.done = done
	return c
}

func (c command) String() string {
	text, _, _ := strings.Cut(strings.Join(c.args, " "), " --user=")
	return "quorumctl " + text
}

// try runs a command once.
func (r *run) try(c command) cluster.Result {
	result := cluster.RunWithInput(r.t, r.operator.quorumctl, c.args, c.input, timeout)
	r.operator.record("%s: exit code %d %s", c, result.Code, strings.TrimSpace(result.Stderr))
	if result.TimedOut {
		r.failf(Procedure, "%s did not finish within %v", c, timeout)
	}
	return result
}

// succeed runs a command until it has taken effect, and returns its output.
func (r *run) succeed(c command) string { return r.retry(c, false) }

// retry is succeed for a command that may already have taken effect.
func (r *run) retry(c command, tried bool) (output string) {
	r.eventually(Procedure, c.String()+" succeeds", func(context.Context) error {
		result := r.try(c)
		switch output = result.Stdout; {
		case result.Code == 0, tried && c.done != "" && strings.Contains(result.Stderr, c.done):
			return nil
		case !transient.MatchString(result.Stderr):
			r.failf(Procedure, "%s exited with code %d:\n%s%s", c, result.Code, result.Stdout, result.Stderr)
		}
		tried = true
		return errors.New(result.Stderr)
	})
	return output
}

// ctl runs an idempotent command on the cluster.
func (r *run) ctl(args ...string) string { return r.succeed(r.online(args...)) }

// perform runs a command, and repeats it if that is the operator's mistake. The repetition must succeed or say that there is nothing
// left to do. The checks after the step show that it changed nothing.
func (r *run) perform(c command, m mistake) {
	r.succeed(c)
	if m == twice {
		r.retry(c, true)
	}
}

// refused runs a command that must fail with an explanation.
func (r *run) refused(c command) {
	if result := r.try(c); result.Code == 0 || result.Stderr == "" {
		r.failf(Procedure, "%s must be refused, but exited with code %d:\n%s%s", c, result.Code, result.Stdout, result.Stderr)
	}
}

// interrupt starts a command and kills it a moment after it has begun its work. The command may finish first.
func (r *run) interrupt(c command, begun func() bool, delay time.Duration) {
	process := cluster.Background(r.t, r.operator.quorumctl, c.args)
	for deadline := time.Now().Add(timeout); process.Running() && !begun() && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	time.Sleep(delay) // the delay is the injected fault
	code, _ := process.End(unix.SIGKILL)
	r.operator.record("%s: interrupted, exit code %d", c, code)
}

// decode parses the output of a command that was run with -w json.
func (r *run) decode(output string, into any) {
	if err := json.Unmarshal([]byte(output), into); err != nil {
		r.failf(Procedure, "quorumctl -w json printed %q: %v", output, err)
	}
}
