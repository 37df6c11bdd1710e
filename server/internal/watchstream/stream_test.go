package watchstream

import (
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/internal/limits"
	"github.com/quorumkv/quorumkv/storage/watch"
)

func TestNoNotificationForWatcherCreatedDuringEviction(t *testing.T) {
	s := &watchStream{leaving: true, sending: new(limits.Progress), write: func(m any) error {
		t.Errorf("unrequested response: %v", m)
		return nil
	}}
	s.createdQuiet.Store(true)
	testkit.Must(t, s.send(&encodedBatch{revision: 5, responses: []encodedResponse{{id: watch.NoWatcher}}}))
	if s.progress != 0 {
		t.Error("the withheld notification has changed where the client resumes")
	}
}
