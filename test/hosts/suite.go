package hosts

import (
	"os"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// A Suite is a slow, seeded test that only its make target runs.
type Suite struct {
	Target string
	// Env is the environment variable that enables the suite. With the suffix _SEEDS, it selects the seeds.
	Env string
}

// Main is the suite's TestMain.
func (s Suite) Main(m *testing.M) {
	if os.Getenv(s.Env) != "" {
		Isolate()
	}
	os.Exit(m.Run())
}

// Seeds returns the selected seeds, if any. It skips the test unless the suite is enabled.
func (s Suite) Seeds(t *testing.T) []uint64 {
	t.Helper()
	if os.Getenv(s.Env) == "" {
		t.Skip("takes minutes: run make " + s.Target)
	}
	Require(t)
	seeds, err := testkit.ParseSeeds(os.Getenv(s.Env + "_SEEDS"))
	testkit.Must(t, err)
	return seeds
}
