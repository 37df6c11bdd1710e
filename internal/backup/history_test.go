package backup

import (
	"context"
	"errors"
	"testing"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

type sourceWithHash struct {
	Source
	hash uint32
}

func (s sourceWithHash) HashKV(context.Context, int64) (uint32, error) { return s.hash, nil }

func TestRevisionWithoutChangesNeedsTheSameHash(t *testing.T) {
	cluster, key := sample.NewCluster(7), archive.HistoryKey("key")
	cluster.Put("k", "v", 0)
	src, err := cluster.Connect()
	testkit.Must(t, err)
	for src, want := range map[Source]error{sourceWithHash{src, 1}: nil, sourceWithHash{src, 2}: errUnproven, src: errUnproven} {
		_, err := recognise(t.Context(), func() {}, src, key, chain.Chain{ClusterID: 7}, key.StateFingerprint(2, 1), chain.Check{}, stallLimit)
		if !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
}
