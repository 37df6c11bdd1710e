package ownership

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// A member of 0.4.0 has neither a lock nor a record in its WAL directory. It only has a segment open.
func TestRunningMemberOfAnEarlierRelease(t *testing.T) {
	for name, share := range map[string]func(wal, copied string) error{
		"symbolic link": os.Symlink,
		"hard link": func(wal, copied string) error {
			return errors.Join(os.Mkdir(copied, 0o700), os.Link(wal+"/1.log", copied+"/1.log"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			wal, copied := t.TempDir(), Dir{Path: t.TempDir()}
			segment, err := os.Create(filepath.Join(wal, "1.log"))
			testkit.Must(t, err)
			defer segment.Close()
			testkit.Must(t, os.WriteFile(filepath.Join(copied.Path, "hardstate"), nil, 0o600))
			testkit.Must(t, share(wal, filepath.Join(copied.Path, "wal")))

			var claim Claim
			defer claim.Close()
			if err := claim.Acquire(copied); !errors.Is(err, ErrShared) {
				t.Errorf("beside a writer: %v", err)
			}
			testkit.Must(t, segment.Close())
			testkit.Must(t, claim.Acquire(copied))
		})
	}
}
