package lifecycle

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// timeout limits every wait for something that must happen. It is generous: a busy machine is no reason to fail.
	timeout        = 60 * time.Second
	requestTimeout = 5 * time.Second
	pollInterval   = 25 * time.Millisecond
)

// Programs are the binaries of one build.
type Programs struct{ Server, Quorumctl string }

// Failure is the first violation in a run.
type Failure struct {
	Check Check
	Text  string
	// Plan has the steps so far. The last one failed.
	Plan Plan
	// Logs has the last commands, and the command line and last log lines of each process.
	Logs string
	// Evidence is a directory that outlives the test. It has the violation, all commands, and the log of every process of the run.
	Evidence string
}

func (f *Failure) Error() string {
	return fmt.Sprintf("seed %d, step %d violates %q: %s\nsteps so far:\n%s", f.Plan.Seed, len(f.Plan.steps)-1, f.Check, f.Text, f.Plan)
}

// run is one execution of a plan. Its methods are for the goroutine that called Run.
type run struct {
	t    cluster.T
	dir  string
	seed uint64
	// model is the state that must hold after the current step.
	model             *model
	current, previous Programs
	etcd              string // the program, once a step has used it

	machines  map[string]*machine
	processes []process // including those that have ended
	operator  operator
	pki       pki
	backups   backups
	workload  *workload // nil while the writers are stopped

	// clusterID is 0 while a new cluster starts.
	clusterID uint64
	// highestRevision is the highest revision that a check has seen in any cluster.
	highestRevision int64
}

// Run executes a plan with the given build. It returns nil if all checks passed. Only a problem of the test environment, such as a
// full disk, fails t.
func Run(t cluster.T, plan Plan, programs Programs) (failure *Failure) {
	t.Helper()
	r := &run{t: t, dir: t.TempDir(), seed: plan.Seed, current: programs, machines: map[string]*machine{}}
	r.operator.init()
	begun := 0
	defer func() {
		switch v := recover().(type) {
		case nil:
			if t.Failed() {
				r.keepEvidence(fmt.Sprintf("seed %d, step %d: see the output of the test", plan.Seed, begun-1))
			}
		case *Failure:
			failure = v
			failure.Plan, failure.Logs = Plan{Seed: plan.Seed, steps: plan.steps[:begun]}, r.logs()
			failure.Evidence = r.keepEvidence(failure.Error())
		default:
			r.keepEvidence(fmt.Sprintf("seed %d, step %d: panic: %v", plan.Seed, begun-1, v))
			panic(v)
		}
		r.close()
	}()
	for i, s := range plan.steps {
		begun++
		began := time.Now()
		t.Logf("%2d. %s", i, s)
		r.execute(s)
		done := time.Now()
		r.check()
		t.Logf("    done in %.1f s, checked in %.1f s", done.Sub(began).Seconds(), time.Since(done).Seconds())
	}
	r.stopWorkload()
	return nil
}

func (r *run) execute(s step) {
	switch {
	case s.value != "":
		r.ctl("put", s.key, s.value)
	case s.key != "":
		r.ctl("del", s.key)
	}
	r.model = s.after
	if w := r.workload; w != nil {
		defer w.recordFault(s.String())()
	}
	s.do(r)
	if s.mistake == interrupted && r.model.compression {
		r.enableCompression(noMistake) // an interrupted bootstrap may have left it disabled
	}
	r.reconfigureBackup()
	if r.workload == nil {
		r.startWorkload()
	}
}

// failf ends the run. It panics, and Run recovers.
func (r *run) failf(c Check, format string, args ...any) {
	panic(&Failure{Check: c, Text: fmt.Sprintf(format, args...)})
}

// must is for operations of the test itself that cannot fail in a working environment.
func (r *run) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("lifecycle test environment: %v", err)
	}
}

// eventually repeats an attempt until it succeeds. An attempt that gets a wrong result, as opposed to none, calls failf.
func (r *run) eventually(c Check, what string, attempt func(context.Context) error) {
	r.within(timeout, c, what, attempt)
}

func (r *run) within(limit time.Duration, c Check, what string, attempt func(context.Context) error) {
	for deadline := time.Now().Add(limit); ; time.Sleep(pollInterval) {
		ctx, cancel := context.WithTimeout(context.Background(), requestTimeout)
		err := attempt(ctx)
		cancel()
		if err == nil {
			return
		}
		r.checkProcesses()
		if time.Now().After(deadline) {
			r.failf(c, "waited %v until %s: %v", limit, what, err)
		}
	}
}

// path names a file in the run's directory.
func (r *run) path(elements ...string) string {
	return filepath.Join(append([]string{r.dir}, elements...)...)
}

// freshPath returns a name that no file has yet.
func (r *run) freshPath(name string) string {
	dir, err := os.MkdirTemp(r.dir, name+"-")
	r.must(err)
	return filepath.Join(dir, name)
}

// close ends the clients. The harness kills the processes when the test ends.
func (r *run) close() {
	if r.workload != nil {
		r.workload.close()
	}
	for _, m := range r.machines {
		m.admin.Close()
	}
}
