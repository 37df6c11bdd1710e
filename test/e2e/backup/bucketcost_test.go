package backup

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/timelimit"
)

// TestSaveToBucketCost checks that the memory of `snapshot save` does not grow with the snapshot, and compares its duration with a
// save to a directory. With time limits, the snapshot has 1 GiB and the times are medians of five rounds.
func TestSaveToBucketCost(t *testing.T) {
	sizes, rounds := []int{64, 256}, 1
	if timelimit.Enforced() {
		sizes, rounds = []int{64, 1024}, 5
	}
	s, dir := newSite(t), t.TempDir()
	h := newHost(t, s.bucket.Env()).near(s.cluster)
	targets := []struct {
		name string
		args []string
	}{
		{"directory", []string{filepath.Join(dir, "backup.db")}},
		{"bucket", []string{s.bucket.URL("backup.db")}},
		{"encrypted directory", []string{filepath.Join(dir, "backup.db.age"), "--recipient", s.recipient}},
		{"encrypted bucket", []string{s.bucket.URL("backup.db.age"), "--recipient", s.recipient}},
	}
	filled, smallest := 0, map[string]int{}
	for _, size := range sizes {
		fill(t, s.cluster, filled, size)
		filled = size
		times, peaks := make([][]time.Duration, len(targets)), make([]int, len(targets))
		for range rounds {
			for i, target := range targets {
				took, peak := measure(t, h, append([]string{"snapshot", "save"}, target.args...))
				times[i], peaks[i] = append(times[i], took), max(peaks[i], peak)
			}
		}
		for i, target := range targets {
			slices.Sort(times[i])
			median := times[i][rounds/2]
			t.Logf("%d MiB to the %s: %v (%v to %v), %.2f times the directory; %d MiB of memory", size, target.name, median, times[i][0],
				times[i][rounds-1], median.Seconds()/times[0][rounds/2].Seconds(), peaks[i])
			if size == sizes[0] {
				smallest[target.name] = peaks[i]
			} else if limit := smallest[target.name] + 128; peaks[i] > limit { // the garbage collector lets the three part buffers double
				t.Errorf("%d MiB to the %s took %d MiB of memory, want at most %d", size, target.name, peaks[i], limit)
			}
		}
	}
}

var anonymousMemory = regexp.MustCompile(`RssAnon:\s+(\d+) kB`)

// measure runs quorumctl, and samples its memory in MiB. Mapped files are left out, because the kernel can evict them.
func measure(t *testing.T, h host, args []string) (took time.Duration, peak int) {
	t.Helper()
	var output bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "env", append([]string{"-i"}, h.command(args)...)...)
	cmd.Stdout, cmd.Stderr = &output, &output
	start := time.Now()
	must(t, cmd.Start())
	done := make(chan error)
	go func() { done <- cmd.Wait() }()
	for ticks := time.Tick(20 * time.Millisecond); ; {
		select {
		case err := <-done:
			if err != nil || peak == 0 {
				t.Fatalf("quorumctl %s: %v, with %d MiB of memory\n%s", args, err, peak, &output)
			}
			return time.Since(start).Round(time.Millisecond), peak
		case <-ticks:
			status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", cmd.Process.Pid)) // the process may have ended
			if match := anonymousMemory.FindSubmatch(status); match != nil {
				kibibytes, _ := strconv.Atoi(string(match[1]))
				peak = max(peak, kibibytes>>10)
			}
		}
	}
}
