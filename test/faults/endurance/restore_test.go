package endurance

import (
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// restoreTimes draws three times in the whole run, and up to five during faults.
func restoreTimes(seed uint64, whole period, events timeline) (times []time.Time) {
	random := rand.New(rand.NewPCG(seed, 1))
	periods := []period{whole, whole, whole}
	for _, i := range random.Perm(len(events)) {
		if kinds[events[i].kind].isFault && len(periods) < 8 {
			periods = append(periods, events[i].disturbed())
		}
	}
	for _, p := range periods {
		times = append(times, p.from.Add(time.Duration(random.Float64()*float64(p.length()))))
	}
	return times
}

// suggestedRestore matches the way forward from a --time that the backup cannot reach.
var suggestedRestore = regexp.MustCompile("(?s)--time.*?run `quorumctl snapshot restore ([^`]*) --data-dir DIR`")

// restore restores the continuous backup with the backup host's programs, and reads the result from a new member.
func restore(ctx context.Context, t *testing.T, s *site, at time.Time) (restored, error) {
	const clientURL = "http://127.0.0.1:2379"
	r, dir := restored{at: at.Truncate(time.Second)}, filepath.Join(s.dir, "restored")
	defer os.RemoveAll(dir)
	member := []string{"--data-dir", dir, "--name=restored", "--initial-advertise-peer-urls=http://127.0.0.1:2380"}
	run := func(point ...string) (string, error) {
		return execute(ctx, slices.Concat([]string{s.file(backupHost, "usr/bin/quorumctl"), "snapshot", "restore"}, point,
			[]string{"--without-auth", "-w", "json"}, member)...)
	}
	output, err := run(s.volumeDir(backupHost), "--time", r.at.UTC().Format(time.DateTime))
	if hint := suggestedRestore.FindStringSubmatch(fmt.Sprint(err)); hint != nil { // judgeRestore decides whether the refusal excuses the result
		r.warnings = []string{err.Error()}
		output, err = run(strings.Fields(hint[1])...)
	}
	if err != nil {
		return r, err
	}
	var report struct{ Warnings []string }
	if err := json.Unmarshal([]byte(output), &report); err != nil {
		return r, err
	}
	r.warnings = append(r.warnings, report.Warnings...)

	server := cluster.Background(t, s.file(backupHost, "usr/bin/quorumkv"),
		append(member, "--listen-client-urls="+clientURL, "--advertise-client-urls="+clientURL))
	defer server.End(syscall.SIGKILL)
	c, err := cluster.NewClient(clientURL)
	if err == nil {
		defer c.Close()
		r.contents, err = readContents(ctx, c)
	}
	if err != nil {
		err = fmt.Errorf("%w; the member's log: %q", err, server.Lines())
	}
	return r, err
}
