package endurance

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// drillLength is the age at which a drill is replaced after an event. With the long fault, that stays below a drill's limit of an hour.
const drillLength = 30 * time.Minute

// drill is a run of quorumctl drill observe.
type drill struct {
	cmd   *exec.Cmd
	input io.Writer
	log   string
	began time.Time
}

func startDrill(ctx context.Context, t *testing.T, a admin, logs string) *drill {
	report := filepath.Join(logs, time.Now().UTC().Format("drill-20060102-150405"))
	command := a.command("drill", "observe", "--duration=1h", "--rate=50", "--report", report)
	d := &drill{cmd: exec.CommandContext(ctx, command[0], command[1:]...), log: report + ".log", began: time.Now()}
	log, err := os.Create(d.log)
	testkit.Must(t, err)
	defer log.Close()
	d.cmd.Env, d.cmd.Stdout, d.cmd.Stderr = []string{}, log, log
	d.input, err = d.cmd.StdinPipe()
	testkit.Must(t, errors.Join(err, d.cmd.Start()))
	t.Cleanup(func() { d.cmd.Wait() }) // ctx has ended by then, and the program must not keep the workstation's files mounted
	testkit.Must(t, await(ctx, func() error {
		if output := d.output(); !strings.Contains(output, "observing") {
			return fmt.Errorf("drill observe has not begun: %s", output)
		}
		return nil
	}))
	return d
}

func (d *drill) output() string {
	text, err := os.ReadFile(d.log)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// finish ends the drill. It fails the test if the drill has exited early or does not pass.
func (d *drill) finish(t *testing.T) {
	_, err := io.WriteString(d.input, "\n")
	if err := errors.Join(err, d.cmd.Wait()); err != nil {
		t.Errorf("drill observe: %v\n%s", err, tail(d.output()))
		return
	}
	for line := range strings.Lines(d.output()) {
		if strings.HasPrefix(line, "PASSED") || strings.Contains(line, "writes lost") {
			t.Logf("drill observe: %s", line)
		}
	}
}
