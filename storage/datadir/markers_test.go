package datadir_test

import (
	"errors"
	"testing"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

type fullDisk struct{ env.FS }

func (fullDisk) MkdirAll(string) error { return env.ErrNoSpace }

// A member of 0.5.0 must start on a full disk after an upgrade, and etcd must not.
func TestMarkerFileStaysUntilItCanBeReplaced(t *testing.T) {
	files := env.Dir(t.TempDir())
	if err := errors.Join(datadir.WriteMarker(files, datadir.EtcdDatabase), datadir.WriteMarker(files, "member/wal/quorumkv.wal")); err != nil {
		t.Fatal(err)
	}
	for _, step := range []struct {
		files env.FS
		stays bool
	}{{fullDisk{files}, true}, {files, false}} {
		err := datadir.WriteMarkers(step.files)
		if stays, _ := env.Exists(files, datadir.EtcdDatabase); err != nil || stays != step.stays {
			t.Errorf("%T: the file stays: %t, error %v", step.files, stays, err)
		}
	}
}
