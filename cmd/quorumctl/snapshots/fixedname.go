package snapshots

import (
	"bufio"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// fixedName is a file or object that each snapshot replaces.
type fixedName struct {
	access  location.Access
	path    string
	objects objstore.Store // set by inspect, as is key
	key     string

	revision   int64 // of the existing snapshot; 0 if there is no snapshot, or if its revision is unknown
	denied     bool  // the credentials may only allow writes, so only the upload can find out whether there is a snapshot
	unlabelled bool  // the existing snapshot is encrypted, and its header has no revision
}

// previousSuffix ends the name of the copy of a replaced snapshot whose revision is unknown.
const previousSuffix = ".previous"

const saveElsewhere = "save the snapshot under another name, or with --keep-last N to a directory or prefix, which gives each snapshot its own name"

func (d *fixedName) inspect(ctx context.Context) (err error) {
	if d.objects, d.key, err = d.access.Object(d.path); err != nil {
		return err
	}
	err = d.readExisting(ctx)
	switch {
	case errors.Is(err, objstore.ErrCredentials):
		return err
	case errors.Is(err, objstore.ErrArchived), errors.Is(err, fs.ErrPermission) && !objstore.IsURL(d.path) && exists(d.path):
		return exit.Errorf(exit.Interrupted, "the existing snapshot cannot be read, and may be newer: %w", err).Hint(saveElsewhere)
	case errors.Is(err, objstore.ErrDenied):
		d.denied = true
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return err
	}
	if strings.HasSuffix(d.path, encryption.Suffix) && !encrypts(d.access) {
		return location.RefuseClearText(exit.Interrupted, d.path+" has the name of an encrypted file")
	}
	return nil
}

func (d *fixedName) readExisting(ctx context.Context) error {
	content, _, err := d.objects.Open(ctx, d.key)
	if err != nil {
		return err
	}
	defer content.Close()
	stored := bufio.NewReader(content)
	if !encryption.IsEncrypted(stored) {
		return d.readClearText(stored)
	}
	if !encrypts(d.access) {
		return location.RefuseClearText(exit.Interrupted, d.path+" is encrypted")
	}
	d.revision, err = encryption.Revision(stored)
	d.unlabelled = d.revision == 0
	return err
}

// readClearText needs a local file, so it downloads an object. What is not a snapshot may be replaced.
func (d *fixedName) readClearText(stored io.Reader) (err error) {
	file := d.path
	if objstore.IsURL(d.path) {
		temp, err := scratch.New(d.access.TempDir)
		if err != nil {
			return err
		}
		defer temp.Remove()
		file = filepath.Join(temp.Path, "existing.db")
		if err := d.access.Identities.Extract(file, stored, false); err != nil {
			return err
		}
	}
	d.revision, err = revisionOf(file)
	return err
}

// revisionOf returns 0 for a file that is no snapshot, or is corrupt.
func revisionOf(path string) (int64, error) {
	file, err := os.Open(path)
	if err != nil {
		return 0, err
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return 0, err
	}
	if extent, err := backend.Extent(file); errors.Is(err, backend.ErrNoBolt) || extent > info.Size() {
		return 0, nil
	}
	revision, _, err := convert.Newest(path)
	if convert.IsContent(err) {
		return 0, nil
	}
	return revision, err
}

func (d *fixedName) accept(ctx context.Context, c candidate) error {
	var f *exit.Error
	isUnknown, isDoubtful := d.denied || d.unlabelled, c.isEmpty() || c.unconfirmed != ""
	switch {
	case c.Revision < d.revision:
		f = c.refuseOlder(d.path, d.revision)
	case isUnknown && isDoubtful:
		f = exit.Errorf(exit.Interrupted, "%s is at revision %d, and %s may be newer: the snapshot was not saved", c.origin(), c.Revision, d.path)
	case d.unlabelled:
		return d.keepPrevious(ctx)
	default:
		return nil
	}
	if d.denied {
		f.Hint("access to the object is denied; allow s3:GetObject and s3:ListBucket, so that the revisions can be compared")
	} else {
		f.Hint("to keep both, " + saveElsewhere)
	}
	if c.unconfirmed != "" {
		return f.Hint(askAnotherMember)
	}
	return f.Hint("if the cluster should have the data of that snapshot, check --endpoints, or restore the snapshot")
}

// keepPrevious copies the existing snapshot. Refusing to replace it would stop a job that an earlier version has run.
func (d *fixedName) keepPrevious(ctx context.Context) error {
	content, size, err := d.objects.Open(ctx, d.key)
	if err != nil {
		return err
	}
	defer content.Close()
	objects, key, err := d.access.Object(d.path + previousSuffix)
	if err != nil {
		return err
	}
	copied, err := objects.Create(ctx, key, size)
	if err != nil {
		return err
	}
	defer copied.Abort()
	if _, err := io.Copy(copied, content); err != nil {
		return err
	}
	return copied.Commit()
}

func (d *fixedName) store(ctx context.Context, begin func() (snapfile.Stream, error), o snapfile.Options) (snapfile.Summary, string, error) {
	if !needsUpload(d.access, d.path) {
		saved, err := snapfile.Save(ctx, begin, d.path, o)
		return saved, d.path, err
	}
	objects, key, err := d.access.Object(d.path)
	if err == nil && !objstore.IsURL(d.path) {
		_, err = os.Stat(objects.Path("")) // a missing directory is reported before the transfer
	}
	if err != nil {
		return snapfile.Summary{}, "", err
	}
	target := func() (objstore.Store, string) {
		if d.denied { // known once begin has inspected the object
			return objstore.WithoutReplacing(objects), key
		}
		return objects, key
	}
	saved, err := upload(ctx, d.access, target, begin, o)
	if errors.Is(err, objstore.ErrExists) {
		err = exit.Errorf(exit.Interrupted, "%s exists and cannot be read, so it may be newer or encrypted: the snapshot was not saved", d.path).
			Hint("give each snapshot its own name, or allow s3:GetObject and s3:ListBucket")
	}
	return saved, d.path, err
}
