package timelimit

import (
	"testing"
	"time"
)

type recorder struct{ logged, failed bool }

func (*recorder) Helper()                 {}
func (r *recorder) Logf(string, ...any)   { r.logged = true }
func (r *recorder) Errorf(string, ...any) { r.failed = true }

func TestCheck(t *testing.T) {
	for _, tc := range []struct {
		env  string
		took time.Duration
		want recorder
	}{
		{"", time.Second, recorder{}},
		{"", time.Second + 1, recorder{logged: true}},
		{"1", time.Second, recorder{}},
		{"1", time.Second + 1, recorder{failed: true}},
	} {
		t.Setenv(Env, tc.env)
		var got recorder
		Check(&got, "the operation", tc.took, time.Second)
		if got != tc.want {
			t.Errorf("%s=%q, took %v: got %+v, want %+v", Env, tc.env, tc.took, got, tc.want)
		}
	}
}
