package snapshots

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"path/filepath"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
)

// upload is the target of a `snapshot save` to a bucket, or with encryption.
type upload struct {
	snapfile.Object
	tempDir string
	vacant  bool // there is known to be no object yet
}

// newUpload looks at the target, so that a wrong bucket is reported before the server has to send a snapshot.
func newUpload(ctx context.Context, run *program.Run, access location.Access, name string) (*upload, error) {
	store, key, err := access.Object(name)
	if err != nil {
		return nil, err
	}
	u := &upload{Object: snapfile.Object{Store: store, Name: key, Recipients: access.Recipients}, tempDir: access.TempDir}
	existing, _, err := store.Open(ctx, key)
	switch {
	case errors.Is(err, objstore.ErrCredentials):
		return nil, err
	case errors.Is(err, fs.ErrNotExist):
		u.vacant = true
	case errors.Is(err, objstore.ErrDenied): // the credentials may only allow writes
	case errors.Is(err, objstore.ErrArchived): // it can be replaced, but not read
	case err != nil:
		return nil, err
	default:
		defer existing.Close()
		if len(access.Recipients.Names) == 0 && encryption.IsEncrypted(bufio.NewReader(io.LimitReader(existing, 64))) {
			run.Warnf("%s is encrypted, but the new snapshot will not be, because no --recipient is specified", name)
		}
	}
	return u, nil
}

func (u *upload) save(ctx context.Context, begin func() (snapfile.Stream, error), o snapfile.Options) (snapfile.Summary, error) {
	temp, err := scratch.New(u.tempDir)
	if err != nil {
		return snapfile.Summary{}, err
	}
	defer temp.Remove()
	return snapfile.Upload(ctx, begin, filepath.Join(temp.Path, "snapshot.db"), u.Object, o)
}
