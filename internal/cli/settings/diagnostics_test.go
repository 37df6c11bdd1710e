package settings

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/quorumkv/quorumkv/server"
)

func TestDiagnosticSettings(t *testing.T) {
	want := server.DefaultConfig()
	want.WarningUnaryRequestDuration, want.WarningApplyDuration = 2*time.Second, 50*time.Millisecond
	want.EnableDistributedTracing, want.DistributedTracingAddress, want.DistributedTracingSamplingRate = true, "127.0.0.1:1", 1000
	want.DistributedTracingServiceName, want.DistributedTracingInstanceID = "store", "m1"
	for _, prefix := range []string{"--", "--experimental-"} {
		got, warnings, err := loadArgs([]string{
			prefix + "warning-unary-request-duration=2s", prefix + "warning-apply-duration=50ms", prefix + "enable-distributed-tracing",
			prefix + "distributed-tracing-address=127.0.0.1:1", prefix + "distributed-tracing-sampling-rate=1000",
			prefix + "distributed-tracing-service-name=store", prefix + "distributed-tracing-instance-id=m1",
		}, nil)
		if diff := cmp.Diff(want, got); err != nil || len(warnings) > 0 || diff != "" {
			t.Errorf("%s: error %v, warnings %q\n%s", prefix, err, warnings, diff)
		}
	}
}
