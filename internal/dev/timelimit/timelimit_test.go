package timelimit

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

type recorder struct{ logged, failed bool }

func (*recorder) Helper()                 {}
func (r *recorder) Logf(string, ...any)   { r.logged = true }
func (r *recorder) Errorf(string, ...any) { r.failed = true }

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		enforced string
		took     time.Duration
		want     recorder
	}{
		{"false", time.Second, recorder{}},
		{"false", time.Second + 1, recorder{logged: true}},
		{"true", time.Second, recorder{}},
		{"true", time.Second + 1, recorder{failed: true}},
	} {
		testkit.SetFlag(t, Flag, tc.enforced)
		var got recorder
		Check(&got, "the operation", tc.took, time.Second)
		if got != tc.want {
			t.Errorf("-%s=%s, took %v: got %+v, want %+v", Flag, tc.enforced, tc.took, got, tc.want)
		}
	}
}
