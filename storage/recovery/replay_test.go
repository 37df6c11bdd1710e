package recovery_test

import (
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/check"
	"github.com/quorumkv/quorumkv/storage/recovery"
)

// The sample's state ends at index 41 and its WAL at 61. Every entry after index 2 adds a key.
func TestStopBefore(t *testing.T) {
	f := makeSample(t, three)
	tokens := map[string]bool{open(t, f).Plan().Token: true}
	for _, stop := range []uint64{42, 45, 61} {
		s, err := recovery.Scope{StopBefore: stop}.Open(f)
		must(t, err)
		p := s.Plan()
		if p.Omitted == nil || *p.Omitted != (recovery.Range{First: stop, Last: 61}) || tokens[p.Token] {
			t.Errorf("before %d: omitted %+v, token %s after %v", stop, p.Omitted, p.Token, tokens)
		}
		tokens[p.Token] = true
		report, err := check.Run(runRaised(t, s), check.Options{})
		must(t, errors.Join(err, s.Close()))
		if report.Damaged() || report.Log.Last != stop-1 || report.State.Keys != int(stop-3) {
			t.Errorf("before %d: state %+v, WAL %+v, findings %+v", stop, report.State, report.Log, report.Findings)
		}
	}
	for _, stop := range []uint64{1, 41, 62, 1<<64 - 1} {
		if _, err := (recovery.Scope{StopBefore: stop}).Open(f); !errors.Is(err, recovery.ErrStopIndex) {
			t.Errorf("before %d: %v", stop, err)
		}
	}
}

// runRaised carries out a plan with a raised revision.
func runRaised(t *testing.T, s *recovery.Source) *memfs.FS {
	t.Helper()
	to := memfs.New(2, t.TempDir())
	_, err := s.Run(to, s.Plan().Token, recovery.Options{Backend: smallBackend, Rand: rand.New(rand.NewPCG(1, 1)), Revision: 1000})
	must(t, err)
	return to
}

var smallBackend = backend.Options{MapBytes: 1 << 20, NoSync: true}
