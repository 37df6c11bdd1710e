package drills

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/heavy"
	"github.com/quorumkv/quorumkv/internal/zones"
)

// tokenVariable is --drills-token's, after either prefix.
const tokenVariable = "DRILLS_TOKEN"

// minRate lets each of the default clients send about one request per second.
const minRate = 20

// flags are the flags of `drill run` and of each drill by its name.
type flags struct {
	local    int
	tls      bool
	layout   zones.Layout
	server   string
	keep     bool
	token    string
	rounds   int
	clients  int
	keys     int
	duration time.Duration
	seed     uint64
	report   string
	json     bool

	inject, heal          string
	execTimeout, recovery time.Duration
	quota                 int64
	election, maxGap      time.Duration
	rate                  int
}

// register adds the flags to a command that can run these scenarios.
func (f *flags) register(cmd *cobra.Command, scenarios ...drill.Scenario) {
	fs := cmd.Flags()
	fs.SortFlags = false
	fs.IntVar(&f.local, "local", 0, "run on a temporary cluster of 3 or 5 members on this machine")
	fs.BoolVar(&f.tls, "tls", false, "with --local: use TLS for client and peer connections")
	fs.StringSliceVar(&f.layout.Zones, "zones", nil, "with --local: the zone of each member (default for zone-outage: a,b,c or a,a,b,b,c)")
	fs.StringVar(&f.layout.Priorities, "leader-priority", "", "with --local: leader priorities by zone, such as a=2,c=0")
	fs.StringVar(&f.server, "server", "", "with --local: the server binary (default: quorumkv next to quorumctl, or in PATH)")
	fs.BoolVar(&f.keep, "keep", false, "with --local: keep the members' data")
	fs.StringVar(&f.token, "drills-token", "",
		"without --local: the members' drill token (or QUORUMCTL_DRILLS_TOKEN)")
	fs.IntVar(&f.rounds, "rounds", 0, "number of times to inject the fault (default: depends on the drill)")
	fs.IntVar(&f.clients, "clients", 0, "number of clients that generate load (default: 12)")
	if slices.ContainsFunc(scenarios, func(s drill.Scenario) bool { return s.HeavyClients }) {
		fs.IntVar(&f.keys, "keys", 0, fmt.Sprintf("noisy-neighbor: keys in the large delete; all heavy clients scale with it (default: %d)",
			heavy.DefaultKeys))
	}
	if slices.ContainsFunc(scenarios, drill.Scenario.Injectable) {
		fs.StringVar(&f.inject, "inject", "", "failover, split-brain: shell command that causes a real fault on $DRILL_TARGETS")
		fs.StringVar(&f.heal, "heal", "", "shell command that undoes --inject")
		fs.DurationVar(&f.execTimeout, "exec-timeout", 2*time.Minute, "timeout of --inject and --heal")
		fs.DurationVar(&f.maxGap, "max-write-gap", 0, "--inject: abort after this time without a write (default: 3.5 election timeouts, on etcd 5)")
	}
	if slices.ContainsFunc(scenarios, func(s drill.Scenario) bool { return s.Observes || s.Injectable() }) {
		fs.DurationVar(&f.recovery, "recovery-timeout", 0, "observe, --inject: time for members to recover (default: 5m)")
		fs.Int64Var(&f.quota, "quota-backend-bytes", 0, "observe, --inject: the quota, if etcd reports none (default: 2 GiB)")
		fs.DurationVar(&f.election, "election-timeout", 0, "observe, --inject: etcd's election timeout, which scales all timeouts (default: 1s)")
		fs.IntVar(&f.rate, "rate", 0, "observe, --inject: most reads and writes per second (default: depends on the duration)")
	}
	if len(scenarios) == 1 && scenarios[0].Observes { // they do not apply, but scripts may pass a token to every drill
		fs.Lookup("rounds").Hidden, fs.Lookup("drills-token").Hidden = true, true
	}
	fs.DurationVar(&f.duration, "duration", 0, "approximate total duration of the load (default: depends on the drill)")
	fs.Uint64Var(&f.seed, "seed", 0, "random seed, to repeat the choices of an earlier run (default: random)")
	fs.StringVar(&f.report, "report", "", "new or empty directory for the report and the history "+
		"(default: drill-NAME-TIME)")
	fs.BoolVar(&f.json, "json", false, "print report.json to standard output and progress to standard error")

	program.CompleteFlag(cmd, "local", "3", "5")
	for _, name := range []string{"rounds", "clients", "duration", "seed", "drills-token", "zones", "leader-priority", "keys", "inject", "heal",
		"exec-timeout", "recovery-timeout", "quota-backend-bytes", "max-write-gap", "election-timeout", "rate"} {
		if fs.Lookup(name) != nil {
			program.CompleteFlag(cmd, name)
		}
	}
	if err := cmd.MarkFlagDirname("report"); err != nil {
		panic(err) // no such flag
	}
}

// check refuses values and combinations that mean nothing. It runs before the environment is applied: an endpoint there is
// no contradiction of --local.
func (f *flags) check(flags *pflag.FlagSet, s drill.Scenario) error {
	given := flags.Changed
	for _, positive := range []struct {
		name string
		ok   bool
	}{{"rounds", f.rounds > 0}, {"clients", f.clients > 0}, {"duration", f.duration > 0}, {"seed", f.seed > 0},
		{"exec-timeout", f.execTimeout > 0}, {"recovery-timeout", f.recovery > 0}, {"quota-backend-bytes", f.quota > 0},
		{"max-write-gap", f.maxGap > 0}, {"election-timeout", f.election > 0}, {"rate", f.rate > 0}} {
		if given(positive.name) && !positive.ok {
			return fmt.Errorf("--%s is %s; it must be more than 0", positive.name, flags.Lookup(positive.name).Value)
		}
	}
	switch {
	case given("local") && f.local != 3 && f.local != 5:
		return fmt.Errorf("--local is %d; allowed: 3, 5", f.local)
	case given("local") && given("endpoints"):
		return fmt.Errorf("--local and --endpoints cannot be combined: use either a temporary cluster or a running one")
	case given("local") && given("drills-token"):
		return fmt.Errorf("--drills-token cannot be combined with --local: a temporary cluster generates its own token")
	case !given("local") && given("tls"):
		return fmt.Errorf("--tls requires --local: for a running cluster with TLS, use https:// endpoints")
	case !given("local") && given("server"):
		return fmt.Errorf("--server requires --local: it names the server binary of the temporary cluster")
	case !given("local") && given("keep"):
		return fmt.Errorf("--keep requires --local: it keeps the data of the temporary cluster")
	case !given("local") && (given("zones") || given("leader-priority")):
		return fmt.Errorf("--zones and --leader-priority require --local: the members of a running cluster report their own")
	case !given("local") && s.NeedsProcesses:
		return fmt.Errorf("%s stops or kills members, so it needs a temporary cluster: add --local 3", s.Name)
	case given("keys") && !s.HeavyClients:
		return fmt.Errorf("--keys sets the size of heavy clients, and %s has none: omit the flag", s.Name)
	case given("keys") && (f.keys < heavy.MinKeys || f.keys > heavy.MaxKeys):
		return fmt.Errorf("--keys is %d; allowed: %d to %d", f.keys, heavy.MinKeys, heavy.MaxKeys)
	case given("report") && f.report == "":
		return fmt.Errorf("--report is empty; specify a new or empty directory, or omit the flag")
	}
	if s.Zones && len(f.layout.Zones) == 0 {
		f.layout.Zones = map[int][]string{3: {"a", "b", "c"}, 5: {"a", "a", "b", "b", "c"}}[f.local]
	}
	return cmp.Or(f.checkExternal(given, s), f.layout.Check(f.local))
}

// checkExternal checks the flags for faults that the operator causes.
func (f *flags) checkExternal(given func(string) bool, s drill.Scenario) error {
	commands := given("inject") || given("heal") || given("exec-timeout")
	external := commands || s.Observes
	switch {
	case commands && !s.Injectable():
		return fmt.Errorf("%s runs no commands: use --inject and --heal with failover or split-brain", s.Name)
	case commands && (strings.TrimSpace(f.inject) == "" || strings.TrimSpace(f.heal) == ""):
		return fmt.Errorf("--inject and --heal both need a command; for a failover whose fault ends by itself, use --heal true")
	case !external && (given("recovery-timeout") || given("quota-backend-bytes")):
		return fmt.Errorf("--recovery-timeout and --quota-backend-bytes require --inject or the drill observe")
	case !external && (given("election-timeout") || given("rate")):
		return fmt.Errorf("--election-timeout and --rate require --inject or the drill observe")
	case !commands && given("max-write-gap"):
		return fmt.Errorf("--max-write-gap requires --inject")
	case given("rate") && f.rate < minRate:
		return fmt.Errorf("--rate is %d; a drill needs at least %d requests per second to see a fault", f.rate, minRate)
	case external && max(f.duration, f.recovery) > drill.MaxDuration:
		return fmt.Errorf("--duration and --recovery-timeout are limited to %v, because the history is kept in memory", drill.MaxDuration)
	case s.Observes && given("rounds"):
		return fmt.Errorf("observe has no rounds: use --duration, or press Enter to finish")
	}
	return nil
}

// options draws a seed if there is none, so that the command in the report repeats it.
func (f *flags) options(cmd *cobra.Command, s drill.Scenario, version string) drill.Options {
	for f.seed == 0 {
		f.seed = rand.Uint64()
	}
	return drill.Options{Rounds: f.rounds, Clients: f.clients, Keys: f.keys, Duration: f.duration, Seed: f.seed,
		Command: commandLine(cmd.Flags(), s.Name, f.seed), Version: version, Recovery: f.recovery, Quota: f.quota,
		Election: f.election, MaxGap: f.maxGap, Rate: f.rate}
}

// commandLine is the command line of a drill, without secrets, and without what changes only where its results go. The
// environment has been applied.
func commandLine(flags *pflag.FlagSet, name string, seed uint64) string {
	words := []string{"quorumctl", "drill", name}
	local := flags.Changed("local")
	flags.VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		switch f.Name {
		case "report", "json", "keep", "seed", "drills-token", "password", "auth-jwt-token", "write-out", "debug", "help":
			return
		case "local", "tls", "zones", "leader-priority", "server", "rounds", "clients", "keys", "duration", "exec-timeout", "recovery-timeout":
		case "max-write-gap", "election-timeout", "rate":
		case "inject", "heal":
			value = "COMMAND"
		case "user":
			value, _, _ = strings.Cut(value, ":")
			fallthrough
		default:
			if local {
				return // a flag of connections, from the environment
			}
		}
		if !f.Changed {
			return
		}
		if list, ok := f.Value.(pflag.SliceValue); ok {
			value = strings.Join(list.GetSlice(), ",")
		}
		if f.NoOptDefVal != "" {
			words = append(words, "--"+f.Name+"="+value)
		} else {
			words = append(words, "--"+f.Name, shellword.Quote(value))
		}
	})
	return strings.Join(append(words, "--seed", strconv.FormatUint(seed, 10)), " ")
}
