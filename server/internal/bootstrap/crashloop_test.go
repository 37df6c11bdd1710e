package bootstrap

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// processLife is what happens between a start and the end of its process.
type processLife struct {
	ready, stopped bool
	duration       time.Duration
}

// run reports whether the start has warned. It needs the fake clock of synctest.
func (l processLife) run(files env.FS) bool {
	var log strings.Builder
	r := BeginReplay(files, hclog.New(&hclog.LoggerOptions{Output: &log}))
	ready := make(chan struct{})
	if l.ready {
		close(ready)
	}
	ctx, cancel := context.WithTimeout(context.Background(), l.duration)
	defer cancel()
	r.Watch(ctx, ready)
	if l.stopped {
		r.End(ready)
	}
	return strings.Contains(log.String(), "crash loop")
}

func TestCrashLoopWarning(t *testing.T) {
	var (
		crash     = processLife{duration: time.Hour}
		soonCrash = processLife{ready: true, duration: 40 * time.Second}
		lateCrash = processLife{ready: true, duration: time.Hour}
		stop      = processLife{ready: true, stopped: true}
		refusal   = processLife{stopped: true}
	)
	for name, tc := range map[string]struct {
		before                 []processLife
		newMember, full, warns bool
	}{
		"one crash":               {before: []processLife{crash}},
		"two crashes":             {before: []processLife{crash, crash}, warns: true},
		"three crashes":           {before: []processLife{crash, crash, crash}, warns: true},
		"crashes when ready":      {before: []processLife{soonCrash, soonCrash}, warns: true},
		"a survived replay":       {before: []processLife{crash, crash, lateCrash, crash}},
		"a stop":                  {before: []processLife{crash, crash, stop, crash}},
		"refusals are no crashes": {before: []processLife{crash, refusal, refusal}},
		"refusals keep the count": {before: []processLife{crash, refusal, crash, refusal}, warns: true},
		"new member":              {before: []processLife{stop, refusal, crash, crash}, newMember: true},
		"no space for a marker":   {before: []processLife{stop, refusal, crash, crash}, full: true},
	} {
		t.Run(name, func(t *testing.T) {
			files := memfs.New(1, t.TempDir())
			if !tc.newMember {
				testkit.Must(t, env.WriteFile(files, datadir.Identity, nil))
			}
			files.SetHook(func(op memfs.Op) error {
				if tc.full && op.Kind == memfs.OpCreate {
					return env.ErrNoSpace
				}
				return nil
			})
			synctest.Test(t, func(t *testing.T) {
				for _, life := range tc.before {
					life.run(files)
				}
				if warns := stop.run(files); warns != tc.warns {
					t.Errorf("the next start warns: %t, want %t", warns, tc.warns)
				}
			})
		})
	}
}
