package verdicts

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// An operator runs a drill, and causes its faults. The commands of --inject and --heal announce themselves on the drill's output, and then wait
// for a line from a named pipe.
type operator struct {
	*site
	dir   string
	drill *cluster.Command
	pipes map[string]*os.File
	facts facts
}

// facts are what has happened, where the plan alone does not determine that.
type facts struct {
	misaimed []string // how the targets of --inject differ from the leader and its host
	rejoined bool     // the targets served again well before --heal
	diedLate bool     // the drill was already ending when a member died
	rollback rollback
}

func startDrill(s *site) *operator {
	o := &operator{site: s, dir: s.t.TempDir(), pipes: map[string]*os.File{}}
	for _, name := range []string{"input", "inject", "heal"} {
		path := filepath.Join(o.dir, name)
		testkit.Must(s.t, unix.Mkfifo(path, 0o600))
		pipe, err := os.OpenFile(path, os.O_RDWR, 0)
		testkit.Must(s.t, err)
		s.t.Cleanup(func() { pipe.Close() })
		o.pipes[name] = pipe
	}
	o.drill = cluster.Background(s.t, "sh", append([]string{"-c", `cd "$0" && exec "$@" <input`, o.dir, s.quorumctl}, o.arguments()...))
	return o
}

func (o *operator) arguments() []string {
	p := o.plan
	args := append([]string{"drill", p.Drill, "--report=report", "--clients=2", "--endpoints=" + strings.Join(o.endpoints, ",")}, o.flags...)
	if p.Aftermath == deadMember {
		args = append(args, "--recovery-timeout=15s")
	}
	if p.Drill != observe { // the drill prints the command of --heal, and the quotes make it differ from its output
		args = append(args, "--rounds=1", "--heal=echo operator: 'heal' >/proc/$PPID/fd/2; read line <heal",
			"--inject=echo $DRILL_TARGETS,$DRILL_TARGET_HOSTS >targets; echo operator: inject >/proc/$PPID/fd/2; read line <inject")
	}
	if p.Drill == splitBrain && p.Staging != endsEarly {
		args = append(args, "--duration=1s")
	}
	if p.Etcd {
		args = append(args, fmt.Sprint("--election-timeout=", p.Election))
	}
	if p.Drill != observe { // a split vote or a busy machine must not abort the drill
		args = append(args, fmt.Sprint("--max-write-gap=", 10*p.Election))
	}
	return append(args, "--rate=30")
}

// await reports whether the drill prints a text before it exits.
func (o *operator) await(text string) bool {
	ctx, cancel := context.WithTimeout(o.t.Context(), limit)
	defer cancel()
	return o.drill.Prints(ctx, text, 1)
}

func (o *operator) hasPrinted(text string) bool {
	return slices.ContainsFunc(o.drill.Lines(), func(line string) bool { return strings.Contains(line, text) })
}

func (o *operator) release(pipe string) {
	_, err := o.pipes[pipe].WriteString("\n")
	testkit.Must(o.t, err)
}

func (o *operator) accompanyObservation() {
	if !o.await("press Enter") {
		return
	}
	o.AssignRoles()
	end := o.stage([]int{0})
	if o.plan.Staging != endsEarly {
		testbed.Sleep(o.t.Context(), 2*o.plan.Election)
	}
	end()
	switch {
	case o.plan.losesWrites():
		o.facts.rollback = o.rollBack()
	case o.plan.Aftermath == deadMember:
		o.Members[0].Kill()
	default:
		o.awaitServing()
	}
	o.release("input")
}

func (o *operator) accompanyInjection() {
	if !o.await("operator: inject") {
		return
	}
	o.AssignRoles()
	targets := o.targets()
	end := o.stage(targets)
	o.release("inject")
	if o.plan.Staging == endsEarly {
		o.revision(o.Members[o.bystander(targets)]) // this needs a new leader
		testbed.Sleep(o.t.Context(), o.plan.Lasts)
		end()
		o.awaitServing()
		testbed.Sleep(o.t.Context(), 2*o.plan.Election) // a request of the drill may have to time out first
		o.facts.rejoined = !o.hasPrinted("removing the fault")
	}
	o.await("operator: heal")
	end()
	if o.plan.losesWrites() {
		o.facts.rollback = o.rollBack()
	}
	o.release("heal")
	if o.plan.Aftermath == deadMember {
		if o.plan.Staging == right {
			o.await("all members recovered,")
		}
		o.Members[0].Kill()
		o.facts.diedLate = o.hasPrinted("reading the history")
	}
}

// targets returns the members that the drill has named, and checks that they begin with the leader and have the right hosts.
func (o *operator) targets() (targets []int) {
	text, err := os.ReadFile(filepath.Join(o.dir, "targets"))
	testkit.Must(o.t, err)
	names, hosts, _ := strings.Cut(string(text), ",")
	for n, name := range strings.Fields(names) {
		i := slices.IndexFunc(o.Members, func(m *testbed.Member) bool { return m.Name == name })
		targets = append(targets, i)
		if host := strings.Fields(hosts)[n]; host != o.Members[i].Host.IP {
			o.facts.misaimed = append(o.facts.misaimed, fmt.Sprintf("wrong target: %s is not the host of %s", host, name))
		}
	}
	if targets[0] != 0 {
		o.facts.misaimed = append(o.facts.misaimed, fmt.Sprintf("wrong target: %s, while %s leads", names, o.Members[0].Name))
	}
	return targets
}

// bystander returns a member that is not a target.
func (o *operator) bystander(targets []int) int {
	return (^testbed.Only(targets...)).Among(o.plan.Members)[0]
}

// stage begins the plan's version of the fault.
func (o *operator) stage(targets []int) (end func()) {
	fault, err := testbed.Named(o.plan.Fault)
	testkit.Must(o.t, err)
	step, bystander := testbed.Step{Fault: fault, On: testbed.Only(targets...)}, testbed.Only(o.bystander(targets))
	switch staging := o.plan.Staging; {
	case staging == none:
		return func() {}
	case staging == wrongMember:
		step.On = bystander
	case staging == partial && len(targets) > 1:
		step.On = testbed.Only(targets[0])
	case staging == partial:
		step.Fault, step.To = testbed.CutLink, bystander
	}
	return o.Begin(step)
}
