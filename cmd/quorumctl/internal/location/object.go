package location

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// HasKey reports whether a URL can name an object, and not only a bucket or a prefix.
func HasKey(url string) bool { return strings.Count(url, "/") > 2 && !strings.HasSuffix(url, "/") }

// Store returns the directory or prefix that the user has named. It makes no request.
func (a Access) Store(name string) (objstore.Store, error) {
	if objstore.IsURL(name) {
		return objstore.OpenBucket(name, a.s3)
	}
	return objstore.NewDir(name), nil
}

// Object returns the store and the name of the object or file that the user has named. It makes no request.
func (a Access) Object(name string) (objstore.Store, string, error) {
	if objstore.IsURL(name) {
		store, err := objstore.OpenBucket(name, a.s3)
		if err == nil && !HasKey(name) {
			err = exit.Errorf(exit.BadArgs, "%s is a bucket or a prefix, not an object", name).
				Hint("add the name of the snapshot, for example: %s", shellword.Quote(strings.TrimRight(name, "/")+"/backup.db"))
		}
		return store, "", err
	}
	if target, err := filepath.EvalSymlinks(name); err == nil {
		name = target // a link stays one
	}
	if info, err := os.Stat(name); err == nil && !info.Mode().IsRegular() {
		return nil, "", &fs.PathError{Op: "open", Path: name, Err: errors.New("it is not a regular file")}
	}
	return objstore.NewDir(filepath.Dir(name)), filepath.Base(name), nil
}
