package snapshots

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/series"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
)

// datedNames is a directory or prefix with a series of snapshots.
type datedNames struct {
	access  location.Access
	objects objstore.Store
	earlier series.Series // set by inspect
	name    string        // set by accept
}

func newDatedNames(access location.Access, path string) (*datedNames, error) {
	objects, err := access.Store(path)
	if err == nil && !objstore.IsURL(path) {
		// No parent is created: a disk that is not mounted should not go unnoticed.
		if err = os.Mkdir(path, 0o700); err == nil {
			err = atomicfile.SyncDir(filepath.Dir(filepath.Clean(path)))
		} else if errors.Is(err, fs.ErrExist) {
			err = nil
		}
	}
	return &datedNames{access: access, objects: objects}, err
}

func (d *datedNames) inspect(ctx context.Context) (err error) {
	if d.earlier, err = series.List(ctx, d.objects); err != nil || encrypts(d.access) {
		return err
	}
	return backup.CheckClearText(ctx, d.objects)
}

// accept takes a lower revision for a new history, unless the member may just be behind.
func (d *datedNames) accept(_ context.Context, c candidate) error {
	if n := len(d.earlier); n > 0 && c.unconfirmed != "" {
		if newest := d.earlier[n-1]; c.Revision < newest.Revision {
			return c.refuseOlder(d.objects.Path(newest.Name()), newest.Revision).Hint(askAnotherMember)
		}
	}
	d.name = series.Snapshot{
		Time: d.earlier.NextTime(time.Now()), ClusterID: c.clusterID, Revision: c.Revision, Keys: c.Keys, Encrypted: encrypts(d.access),
	}.Name()
	return nil
}

func (d *datedNames) store(ctx context.Context, begin func() (snapfile.Stream, error), o snapfile.Options) (saved snapfile.Summary, path string, err error) {
	name := func() string { return d.name }
	if needsUpload(d.access, d.objects.Path("")) {
		saved, err = upload(ctx, d.access, func() (objstore.Store, string) { return d.objects, name() }, begin, o)
	} else {
		o.Name = name
		saved, err = snapfile.Save(ctx, begin, d.objects.Path("snapshot"), o)
	}
	return saved, d.objects.Path(d.name), err
}
