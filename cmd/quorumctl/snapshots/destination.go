package snapshots

import (
	"context"
	"path/filepath"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/internal/backup/series"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
)

// destination is where `snapshot save` stores a snapshot: under a fixed name, or in a series.
type destination interface {
	// inspect looks at the earlier snapshots before the server has to send a new one.
	inspect(context.Context) error
	// accept decides on a verified snapshot.
	accept(context.Context, candidate) error
	// store receives the snapshot, and returns its path or URL.
	store(ctx context.Context, begin func() (snapfile.Stream, error), o snapfile.Options) (snapfile.Summary, string, error)
}

// candidate is a snapshot that is not stored yet.
type candidate struct {
	snapfile.Summary
	endpoint    string
	clusterID   uint64
	unconfirmed string // why the member may lack acknowledged writes; empty if it has all
}

func (c candidate) isEmpty() bool { return c.Revision <= series.EmptyRevision }

// origin is the subject of a sentence about the snapshot's source.
func (c candidate) origin() string {
	if c.unconfirmed == "" {
		return c.endpoint
	}
	return c.endpoint + " " + c.unconfirmed + " and"
}

// refuseOlder explains that an existing snapshot is newer.
func (c candidate) refuseOlder(existing string, revision int64) *exit.Error {
	return exit.Errorf(exit.Interrupted, "%s is at revision %d, but %s has revision %d: the snapshot was not saved", c.origin(), c.Revision,
		existing, revision)
}

const askAnotherMember = "specify a member that has a leader with --endpoints, or wait until the cluster has a quorum"

func encrypts(access location.Access) bool { return len(access.Recipients.Names) > 0 }

// needsUpload reports whether a snapshot is verified in --temp-dir, because it goes to a bucket or is encrypted.
func needsUpload(access location.Access, name string) bool {
	return objstore.IsURL(name) || encrypts(access)
}

// upload stores a snapshot at the target that is chosen once the snapshot is accepted.
func upload(ctx context.Context, access location.Access, target func() (objstore.Store, string), begin func() (snapfile.Stream, error),
	o snapfile.Options) (snapfile.Summary, error) {
	temp, err := scratch.New(access.TempDir)
	if err != nil {
		return snapfile.Summary{}, err
	}
	defer temp.Remove()
	to := snapfile.Object{Later: func(s snapfile.Summary) snapfile.Object {
		store, name := target()
		return snapfile.Object{Store: store, Name: name, Recipients: access.Recipients.WithRevision(s.Revision)}
	}}
	return snapfile.Upload(ctx, begin, filepath.Join(temp.Path, "snapshot.db"), to, o)
}
