package cluster

import (
	"os"
	"os/exec"
	"testing"
	"time"
)

// What this process starts beforehand is not others' work; what starts meanwhile is.
func TestWatchOthers(t *testing.T) {
	const enough = 1200 * time.Millisecond // longer than the time between two looks
	spin := func() *exec.Cmd {
		cmd := exec.Command("sh", "-c", "while :; do :; done")
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { cmd.Process.Kill(); cmd.Wait() })
		return cmd
	}
	own := spin()
	family, err := family()
	if err != nil {
		t.Fatal(err)
	}
	before, err := usedByOthers(family)
	if err != nil {
		t.Fatal(err)
	}
	stop, err := WatchOthers()
	if err != nil {
		t.Fatal(err)
	}
	other := spin()
	for _, p := range []*exec.Cmd{own, other} { // until both have used enough, however busy the machine is
		for used := time.Duration(0); used < enough; time.Sleep(10 * time.Millisecond) {
			if used, err = processorTime(p.Process.Pid); err != nil {
				t.Fatal(err)
			}
		}
	}
	most, err := stop()
	if err != nil {
		t.Fatal(err)
	}
	mine, err := processorTime(os.Getpid()) // before the next measurement, because it keeps growing
	if err != nil {
		t.Fatal(err)
	}
	after, err := usedByOthers(family)
	if err != nil {
		t.Fatal(err)
	}
	if after-before < enough || most <= 0 {
		t.Errorf("others used %v, and %.2f of a processor in a second, while one of them used %v", after-before, most, enough)
	}
	all, err := busy()
	if err != nil {
		t.Fatal(err)
	}
	if all-after < enough+mine {
		t.Errorf("of %v, %v are others', although an own program used %v", all, after, enough)
	}
}
