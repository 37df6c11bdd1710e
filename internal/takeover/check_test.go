package takeover

import (
	"errors"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

func TestWarningAboutCallsThatNeedALogin(t *testing.T) {
	for _, older := range []bool{false, true} {
		warnings := strings.Join(dataWarnings(etcddir.Summary{OlderAuthRules: older}), "\n")
		if strings.Contains(warnings, "Status and MemberList") != older {
			t.Errorf("older rules: %t, warnings: %q", older, warnings)
		}
	}
}

func TestCheckOfARestoredMember(t *testing.T) {
	dir := t.TempDir()
	c := Config{Files: env.Dir(dir), DataDir: dir}
	testkit.Must(t, Restore(c.Files, Restored{ClusterID: etcdClusterID, MemberID: 1, Voters: []apply.Member{{ID: 1}}},
		func(to env.FS) error { return writeLog(to, modelState, etcdLog{}) }))
	if r := Check(t.Context(), c); len(r.Problems) > 0 {
		t.Errorf("after a complete restore: %v", r.Problems)
	}
	testkit.Must(t, remove(c.Files, datadir.NewMember+"/"+offerFile))
	if r := Check(t.Context(), c); !errors.Is(errors.Join(r.Problems...), errInterruptedRestore) {
		t.Errorf("after an interrupted restore: %v", r.Problems)
	}
}
