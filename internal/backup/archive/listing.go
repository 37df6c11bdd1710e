package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// CheckListing returns an error that matches [chain.ErrDamaged] if the listing of a chain lacks the snapshot or a segment, or has other
// sizes than m. The listing must be newer than m, which may be nil for a plain chain.
func CheckListing(c chain.Chain, m *Manifest, entries []objstore.Entry) error {
	if m == nil {
		m = new(Manifest)
	}
	base := path.Base(baseName(c, m.Encrypted()))
	bytes := sizeOf(entries, base)
	if bytes < 0 {
		return missing(base)
	}
	if _, archived := ParseChain(c.Name); !archived {
		for number := range fileNumber(m.LastSegment) {
			if name := chain.RevsName(number + 1); sizeOf(entries, name) < 0 {
				return missing(name)
			}
		}
		return nil
	}
	if bytes != m.Base.Size {
		return changed(base)
	}
	promised, _ := parseSegment(m.LastSegment)
	ids := branch(entries, promised)
	for i := range promised.number {
		if i == len(ids) || ids[i].number != i+1 {
			return missingSegment(i + 1)
		}
		bytes += ids[i].size
	}
	if bytes != m.Bytes {
		return changed("a segment")
	}
	return nil
}

// errListed is the cause of a failure to read an object that exists.
var errListed = fmt.Errorf("%w: the object is listed, but a request for it returns \"not found\"", objstore.ErrUnreachable)

// openObject opens an object of a chain. It returns missing(object) only if the listing lacks the object too: a proxy without a route
// also responds with 404, and some servers deny access to a missing object.
func openObject(ctx context.Context, store objstore.Store, c chain.Chain, object string) (content io.ReadCloser, size int64, err error) {
	name := path.Join(c.Name, object)
	for range 2 { // the object may also have been stored between the request and the listing
		content, size, err = store.Open(ctx, name)
		if !errors.Is(err, fs.ErrNotExist) && !errors.Is(err, objstore.ErrDenied) {
			return content, size, err
		}
		entries, listErr := store.List(ctx, c.Name)
		if listErr != nil {
			return nil, 0, listErr
		}
		if sizeOf(entries, object) < 0 {
			return nil, 0, missing(object)
		}
	}
	if errors.Is(err, fs.ErrNotExist) {
		err = &objstore.Error{Op: "read", URL: store.Path(name), Err: errListed, Hint: "check the proxy in front of the S3 server, and try again"}
	}
	return nil, 0, err
}

// HasSnapshot reports whether the listing of a chain has a snapshot, encrypted or not.
func HasSnapshot(entries []objstore.Entry) bool {
	return sizeOf(entries, chain.BaseName) >= 0 || sizeOf(entries, chain.BaseName+encryption.Suffix) >= 0
}

// sizeOf returns -1 for an object that is not listed.
func sizeOf(entries []objstore.Entry, name string) int64 {
	if i := slices.IndexFunc(entries, func(e objstore.Entry) bool { return e.Name == name }); i >= 0 {
		return entries[i].Size
	}
	return -1
}
