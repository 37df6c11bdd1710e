package testbed

import (
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
)

func TestWorstOf(t *testing.T) {
	got := worstOf([]*hosts.Link{
		{Delay: time.Second, BitsPerSecond: 2, Drop: hosts.LargerThan(1)},
		{Delay: time.Second, BitsPerSecond: 1, Drop: hosts.LargerThan(2)},
		{Loss: 0.5},
	})
	if got.Delay != time.Second || got.BitsPerSecond != 1 || got.Loss != 0.5 {
		t.Errorf("got %+v", got)
	}
	if got.Drop(make([]byte, 1)) || !got.Drop(make([]byte, 2)) {
		t.Error("the stricter filter does not apply")
	}
}
