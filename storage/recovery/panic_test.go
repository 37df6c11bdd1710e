package recovery

import (
	"errors"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// A machine that was never opened panics at its first command. TestCrashLoop in test/e2e plants a panic in the real programs.
func TestPanicNamesItsEntry(t *testing.T) {
	s := Source{entries: []*raftpb.Entry{{Index: new(uint64(1)), Data: apply.EncodeBatch([]apply.Command{{Request: []byte("x")}})}}}
	err := s.applyTo(&apply.Machine{})
	if replay, ok := errors.AsType[*ReplayError](err); !ok || replay.Index != 1 || !strings.Contains(err.Error(), "nil pointer") {
		t.Errorf("got %v, want the panic and index 1", err)
	}
}
