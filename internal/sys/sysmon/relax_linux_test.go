package sysmon

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// asProgram has the test's own program call Relax, and print what it then is.
const asProgram = "OVERSEER_TEST"

func TestMain(m *testing.M) {
	if os.Getenv(asProgram) == "" {
		os.Exit(m.Run())
	}
	if _, again := os.LookupEnv(before); !again {
		os.Args[1] = "(hidden)"
	}
	Relax()
	_, left := os.LookupEnv(before)
	name, _ := os.ReadFile("/proc/self/comm")
	fmt.Println(os.Getpid(), strings.TrimSpace(string(name)), left, strings.Join(os.Args[1:], "|"))
	tasks, _ := os.ReadDir("/proc/self/task")
	for _, t := range tasks {
		text, err := os.ReadFile(filepath.Join("/proc", t.Name(), "timerslack_ns"))
		if err != nil {
			fmt.Println("unknown")
			continue
		}
		fmt.Println(strings.TrimSpace(string(text)))
	}
	os.Exit(0)
}

// The process stays the same, with its name and arguments, and its overseer has the slack; few others, if it started any.
func TestRelax(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "other-name")
	if err := os.Symlink(self, link); err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(link, "se cret", "", "last")
	cmd.Env = append(os.Environ(), asProgram+"=1")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	lines := strings.Split(strings.TrimSpace(string(out)), "\n")
	if want := fmt.Sprintf("%d other-name false se cret||last", cmd.Process.Pid); lines[0] != want {
		t.Errorf("it is %q, want %q", lines[0], want)
	}
	if slices.Contains(lines, "unknown") {
		t.Skip("only root may see the slack of other threads")
	}
	relaxed := 0
	for _, ns := range lines[1:] {
		if ns == fmt.Sprint(int(slack)) {
			relaxed++
		}
	}
	if relaxed < 1 || relaxed > threads/4 {
		t.Errorf("%d threads have a slack of %v, want one or few: %q", relaxed, slack, lines[1:])
	}
}
