package endurance

import (
	"context"
	"os"
	"os/signal"
	"syscall"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

var given options

func TestMain(m *testing.M) {
	given = parseOptions()
	hosts.Isolate()
	os.Exit(m.Run())
}

func TestStaging(t *testing.T) {
	testkit.SkipIfShort(t, "takes hours")
	plan, err := given.plan()
	testkit.Must(t, err)
	hosts.Require(t)
	if given.mode == withPatroni {
		requirePatroni(t)
	}
	t.Logf("to repeat this run: %s", given.repeatCommand())
	ctx := untilSignal(t)
	r := startRun(ctx, t, deploy(ctx, t, given, logDirectory(t)), given.mode)

	err = r.play(ctx, plan)
	if ctx.Err() != nil {
		t.Fatalf("%v, during %v", context.Cause(ctx), err)
	}
	r.check("the run ends early", err)
	r.stopLoad()
	r.checkRecords(ctx)
	if err != nil {
		return
	}
	r.sampler.judge(t, r.events, given.events == "" && given.duration >= levelOffTime)
	r.drill.finish(t)
	r.check("hashes", await(ctx, func() error { return r.checkHashes(ctx) }))
	r.checkRestores(ctx, given.seed)
}

// untilSignal lets the test clean up after a signal, even if that signal has ended the reader of its output.
func untilSignal(t *testing.T) context.Context {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	ctx, stop := signal.NotifyContext(t.Context(), syscall.SIGINT, syscall.SIGTERM, syscall.SIGHUP)
	t.Cleanup(stop)
	return ctx
}

func logDirectory(t *testing.T) string {
	if given.logs != "" {
		testkit.Must(t, os.MkdirAll(given.logs, 0o755))
	}
	dir, err := os.MkdirTemp(given.logs, "quorumkv-endurance-")
	testkit.Must(t, err)
	t.Logf("the logs are in %s", dir)
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("the logs stay in %s; to repeat this run: %s", dir, given.repeatCommand())
		} else if given.logs == "" {
			testkit.Must(t, os.RemoveAll(dir))
		}
	})
	return dir
}
