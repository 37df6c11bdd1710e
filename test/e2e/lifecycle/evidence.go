package lifecycle

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// logLines is how much of each server log a failure prints.
const logLines = 40

// process is a server or a continuous backup that the run has started.
type process struct {
	*cluster.Command
	name, commandLine string
}

func (r *run) background(name, program string, args []string) *cluster.Command {
	command := cluster.Background(r.t, program, args)
	r.processes = append(r.processes, process{command, name, program + " " + strings.Join(args, " ")})
	return command
}

func (r *run) logs() string {
	var b strings.Builder
	section := func(title string, lines []string) {
		fmt.Fprintf(&b, "=== %s\n%s\n", title, strings.Join(lines[max(0, len(lines)-logLines):], "\n"))
	}
	section("commands", r.operator.transcript)
	if r.backups.process != nil {
		section("continuous backup", r.backups.process.Lines())
	}
	for _, name := range sortedKeys(r.machines) {
		if m := r.machines[name]; m.process != nil {
			section(fmt.Sprintf("%s (running: %t) %s", name, m.process.Running(), m.commandLine), m.process.Lines())
		}
	}
	return b.String()
}

// keepEvidence writes the directory of Failure.Evidence. It does not end the test on an error, which would hide the violation.
func (r *run) keepEvidence(violation string) (dir string) {
	dir, err := os.MkdirTemp("", fmt.Sprintf("quorumkv-lifecycle-%d-", r.seed))
	if err != nil {
		r.t.Errorf("keep the logs: %v", err)
		return ""
	}
	files := map[string][]string{"violation.txt": {violation}, "commands.txt": r.operator.transcript}
	for i, p := range r.processes {
		files[fmt.Sprintf("%03d-%s.log", i, p.name)] = append([]string{p.commandLine}, p.Lines()...)
	}
	for name, lines := range files {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.Join(lines, "\n")+"\n"), 0o600); err != nil {
			r.t.Errorf("keep the logs: %v", err)
		}
	}
	r.t.Logf("the violation and all logs are in %s", dir)
	return dir
}
