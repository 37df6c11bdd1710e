package drills

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/drill"
)

// commandLog is the file in the report directory that has the output of --inject and --heal.
const commandLog = "commands.log"

var (
	// plainWord matches the values that stay one operand when a remote shell parses them again.
	plainWord = regexp.MustCompile(`^([\w:][\w.:-]*)?$`)
	// ownSetting matches the environment variables that can hold quorumctl's credentials.
	ownSetting = regexp.MustCompile(`^(QUORUMCTL_|ETCDCTL_|QUORUMKV_DRILLS_TOKEN=)`)
)

// shellInjector runs the commands of --inject and --heal. It is the only drill.Injector, and no server links it. Its errors contain
// neither the commands nor their output.
type shellInjector struct {
	inject, heal string
	timeout      time.Duration
	environ      []string
	log          string // path
	say          func(string)

	mu        sync.Mutex
	variables []string // of the fault that may be active; nil between faults
	group     int      // the process group that the last command has left running, or 0
	healErr   error
}

// memberVariables describes members in the environment variables that begin with prefix.
func memberVariables(prefix string, members []drill.Member) ([]string, error) {
	variables := []string{prefix + "S=", prefix + "_HOSTS=", prefix + "_PEER_HOSTS="}
	for n, m := range members {
		for i, value := range []string{m.Name, hostOf(m.Endpoint), hostOf(cmp.Or(m.PeerURL, m.Endpoint))} {
			if !plainWord.MatchString(value) {
				return nil, fmt.Errorf("member %x has the name or host %q, which is unsafe in a shell command; --inject allows letters, digits "+
					"and _.:- without a leading dash or dot; use `quorumctl drill observe` instead", m.ID, value)
			}
			if n > 0 {
				variables[i] += " "
			}
			variables[i] += value
		}
	}
	return variables, nil
}

func hostOf(address string) string {
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return address
	}
	return u.Hostname()
}

// Inject implements drill.Injector.
func (s *shellInjector) Inject(ctx context.Context, targets, others []drill.Member) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	ofTargets, targetErr := memberVariables("DRILL_TARGET", targets)
	ofOthers, otherErr := memberVariables("DRILL_OTHER", others)
	if err := errors.Join(checkProcessGroups(), targetErr, otherErr, ctx.Err()); err != nil {
		return err
	}
	s.variables, s.group = append(ofTargets, ofOthers...), 0
	s.say("this fault does not expire; if quorumctl dies, heal it with: " + s.manualHeal())
	return s.run(ctx, "--inject", s.inject)
}

// Heal implements drill.Injector. The command runs once for each fault, and further calls wait for its result.
func (s *shellInjector) Heal() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.variables != nil && s.healErr == nil {
		endGroup(s.group)
		if s.healErr = s.run(context.Background(), "--heal", s.heal); s.healErr == nil {
			s.variables = nil
		}
	}
	return s.healErr
}

// manualHeal returns a command line that removes the current fault. A script of several lines stays valid when it is shown on one.
func (s *shellInjector) manualHeal() (line string) {
	for _, v := range s.variables {
		name, value, _ := strings.Cut(v, "=")
		line += name + "=" + shellword.Quote(value) + " "
	}
	if strings.Contains(s.heal, "\n") {
		return line + `sh -c "$(printf %b ` + shellword.Quote(strings.NewReplacer(`\`, `\\`, "\n", `\n`).Replace(s.heal)) + `)"`
	}
	return line + "sh -c " + shellword.Quote(s.heal)
}

func (s *shellInjector) run(ctx context.Context, flag, script string) error {
	ctx, cancel := context.WithTimeout(ctx, s.timeout)
	defer cancel()
	cmd := exec.CommandContext(ctx, "/bin/sh", "-c", script)
	cmd.Env = append(slices.DeleteFunc(slices.Clone(s.environ), ownSetting.MatchString), s.variables...)
	detach(cmd) // signals from the terminal must not interrupt --heal
	cmd.Cancel = func() error { endGroup(cmd.Process.Pid); return nil }
	if log, err := os.OpenFile(s.log, os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600); err != nil { // no reason to leave a fault in place
		s.say(fmt.Sprintf("the output of %s is discarded: %v", flag, err))
	} else {
		defer log.Close()
		fmt.Fprintf(log, "# %s %s, %s\n", time.Now().Format(time.RFC3339), flag, s.variables[0])
		cmd.Stdout, cmd.Stderr = log, log
	}
	err := cmd.Run()
	if cmd.Process != nil && groupRuns(cmd.Process.Pid) {
		s.group = cmd.Process.Pid
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(ctx.Err(), context.DeadlineExceeded):
		return fmt.Errorf("%s did not finish within the --exec-timeout of %v (see %s)", flag, s.timeout, commandLog)
	}
	return fmt.Errorf("%s failed: %w (see %s)", flag, err, commandLog)
}
