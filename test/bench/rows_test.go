package main

import (
	"compress/gzip"
	"flag"
	"fmt"
	"io"
	"math"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/kubeload"
)

// testOutput passes what a bench says on to the test's log.
type testOutput struct{ t *testing.T }

func (o testOutput) Write(b []byte) (int, error) {
	o.t.Logf("%s", b)
	return len(b), nil
}

// tinySize finds out whether all of it works.
func tinySize() size {
	return size{
		duration: 200 * time.Millisecond, rounds: 1, value: 256, keys: 200, most: 20, large: 2000, missed: 1000,
		watchers: 20, watchedPuts: 100, compactedPuts: 200, leases: 50, idle: 50,
		settle: 100 * time.Millisecond, timeout: 90 * time.Second, starvation: 5 * time.Second, once: true,
		errors:   0.5, // leaders may change on a busy machine, and there are few calls
		everyday: everydaySize{divisor: 100},
		isolation: isolationSize{
			values: 200, smallWrites: 65, largeWrites: 30, reads: 20, listers: 3, listed: 40,
			watches: 100, resumers: 4, behind: 200, deleted: 500, sustained: 4, compactEvery: 200 * time.Millisecond,
		},
		kubernetes: kubernetesSize{
			// The duration scales the pods, the events and the compaction interval by 1/1000.
			profile: kubeload.Profile{
				Nodes: 200, Pods: 50_000, PodsPerSecond: 5, Events: 20_000, EventsPerLease: 5, APIServers: 3, CompactEvery: 5 * time.Minute,
			},
			duration: fullProfile / 1000, listed: 100, defragmented: 4e6, trickle: 500 * time.Millisecond,
		},
	}
}

var rowPrefix = flag.String("prefix", "", "run only the rows whose names begin with this text")

// TestRows runs every row at a tiny size, so that none rots. It asserts no times: that a figure is there and is a number is
// all that a busy machine allows to say.
func TestRows(t *testing.T) {
	testkit.SkipIfShort(t, "takes minutes")
	code := newHost(testOutput{t}).run(func(h *host) {
		b := newBench(t.Context(), h, tinySize())
		b.shared = true
		b.profiles = t.TempDir() // of the first row
		for _, name := range allSystems {
			b.program(name) // a build must not count towards a row's time limit
		}
		for _, r := range rows {
			if !strings.HasPrefix(r.name, *rowPrefix) {
				continue
			}
			unavailable := b.prepare(r)
			passed := t.Run(r.name, func(t *testing.T) {
				if unavailable != nil {
					t.Skip(unavailable)
				}
				testRow(t, b, r)
			})
			if !passed {
				h.Fatalf("row %s failed; the later rows share its clusters and were not run", r.name)
			}
		}
	})
	if code != 0 {
		t.Fail()
	}
}

// testRow runs one row. Its output goes to t, so that only a failed row prints anything.
func testRow(t *testing.T, b *bench, r row) {
	defer func(out io.Writer) { b.h.out = out }(b.h.out)
	b.h.out = testOutput{t}
	// The watchdog ends a wait that has no timeout of its own.
	limit := 3 * b.size.timeout
	defer time.AfterFunc(limit, func() {
		debug.SetTraceback("all")
		panic(fmt.Sprintf("%s has not finished after %v", t.Name(), limit))
	}).Stop()

	found, ok := b.run([]row{r}, "")
	if !ok {
		t.FailNow()
	}
	for _, name := range systemsOf(r) {
		rounds := found[r.name][name]
		if len(rounds) != b.size.rounds {
			t.Errorf("%s on %s: %d measurements, want %d", r.name, name, len(rounds), b.size.rounds)
		}
		for _, s := range rounds {
			checkSample(t, fmt.Sprintf("%s on %s", r.name, name), r, s)
		}
	}
	if b.profiles != "" && !r.fresh {
		checkProfiles(t, b.profiles, r.name)
		b.profiles = ""
	}
}

func checkSample(t *testing.T, where string, r row, s sample) {
	t.Helper()
	// Memory may shrink while idle watchers come: they are few here. CPU time is counted in ticks of 10 ms.
	mayBeZero := []string{bytesEach, serverCPU, totalCPU, extraCPU, serverCores, listCPU}
	if _, err := cluster.DiskOf(os.TempDir()); err != nil {
		mayBeZero = append(mayBeZero, deviceWrites) // tmpfs
	}
	if s[wrongEvents]+s[wrongKeys] > 0 {
		t.Errorf("%s: %v wrong watch events, %v wrong keys", where, s[wrongEvents], s[wrongKeys])
	}
	for _, l := range r.lines {
		if v, ok := s[l.figure]; !ok || v <= 0 && !l.total && !slices.Contains(mayBeZero, l.figure) {
			t.Errorf("%s: %s is %v, there: %v", where, l.figure, v, ok)
		}
	}
	for name, v := range s {
		if unitOf[name] == nil {
			t.Errorf("%s: figure %q has no unit", where, name)
		}
		if math.IsNaN(v) || math.IsInf(v, 0) {
			t.Errorf("%s: %s is %v", where, name, v)
		}
	}
}

// checkProfiles finds a profile of each kind, and the clients' waiting among the waits.
func checkProfiles(t *testing.T, dir, row string) {
	t.Helper()
	for _, role := range []string{"leader", "follower"} {
		for _, kind := range []string{"cpu", "allocs", "heap", "block", "mutex", "goroutine"} {
			path := filepath.Join(dir, fmt.Sprintf("%s-1-%s-%s.pb.gz", row, role, kind))
			text, err := readProfile(path)
			if err != nil {
				t.Errorf("profile: %v", err)
			} else if kind == "block" && !strings.Contains(text, "google.golang.org/grpc") {
				t.Errorf("no call of gRPC's waits in %s", path)
			}
		}
	}
}

// readProfile unpacks a profile; names of functions stand in it as they are.
func readProfile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	text, err := io.ReadAll(z)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return string(text), nil
}
