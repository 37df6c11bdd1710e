package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/progress"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// parallelRequests is the number of segments that are downloaded or deleted at a time.
	parallelRequests = 8
	// aheadBytes bounds the segments that are downloaded before they are needed.
	aheadBytes = 4 << 20
)

// Reader reads a chain that has a manifest.
type Reader struct {
	Store      objstore.Store
	Chain      chain.Chain
	Manifest   *Manifest
	Identities encryption.Identities // only needed to extract an encrypted chain
	// Progress is called with the number of stored bytes that were read. It may be called concurrently.
	Progress func(bytes int)
}

// Result says how much of a chain is intact.
type Result struct {
	Last   int64 // the newest revision that can be restored; 0 if the snapshot is missing or changed
	Damage error // the first missing or changed object, or nil
}

// Verify reads all objects and compares their hashes. It needs no key. An error means that the result is unknown.
func (r Reader) Verify(ctx context.Context) (Result, error) {
	return r.read(ctx, func(io.Reader) error { return nil }, func([]byte) error { return nil })
}

// read passes the stored bytes of the snapshot to base, and each intact segment to segment, in order. What base has read is
// only valid if the result has a revision.
func (r Reader) read(ctx context.Context, base func(io.Reader) error, segment func([]byte) error) (result Result, err error) {
	if err = r.readBase(ctx, base); err == nil {
		result.Last = r.Manifest.Base.Revision
		err = r.readSegments(ctx, func(id segmentID, stored []byte) error {
			if err := segment(stored); err != nil {
				return asDamage(err, id.name)
			}
			result.Last = max(result.Last, id.revision)
			return nil
		})
	}
	if errors.Is(err, chain.ErrDamaged) {
		result.Damage, err = err, nil
	}
	return result, err
}

// asDamage turns the errors that an object's content causes into damage. The caller has checked that the key matches the manifest.
func asDamage(err error, object string) error {
	if errors.Is(err, encryption.ErrCorrupt) || errors.Is(err, encryption.ErrWrongKey) || errors.Is(err, chain.ErrDamaged) {
		return changed(object)
	}
	return err
}

func (r Reader) open(ctx context.Context, object string) (io.ReadCloser, int64, error) {
	content, size, err := r.Store.Open(ctx, path.Join(r.Chain.Name, object))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, 0, missing(object)
	}
	return content, size, err
}

func (r Reader) readBase(ctx context.Context, consume func(io.Reader) error) error {
	object := path.Base(baseName(r.Chain, r.Manifest.Encrypted()))
	content, size, err := r.open(ctx, object)
	if err != nil {
		return err
	}
	defer content.Close()
	if size != r.Manifest.Base.Size {
		return changed(object)
	}
	hash := sha256.New()
	stored := io.TeeReader(progress.Reader(ctx, content, r.Progress), hash)
	if err := consume(stored); err != nil {
		return asDamage(err, object)
	}
	if _, err := io.Copy(io.Discard, stored); err != nil {
		return err
	}
	if hex.EncodeToString(hash.Sum(nil)) != r.Manifest.Base.SHA256 {
		return changed(object)
	}
	return nil
}

// readSegments calls visit with each segment until one is missing or changed.
func (r Reader) readSegments(ctx context.Context, visit func(segmentID, []byte) error) error {
	entries, err := r.Store.List(ctx, r.Chain.Name)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	promised, _ := parseSegment(r.Manifest.LastSegment)
	ids, previous := branch(entries, promised), beforeFirst(r.Chain)
	var ahead []<-chan download
	for i, id := range ids {
		for n, bytes := 0, -id.size; n < min(parallelRequests, len(ids)-i); n++ {
			if bytes += ids[i+n].size; n == len(ahead) && bytes <= aheadBytes {
				ahead = append(ahead, r.download(ctx, ids[i+n].name))
			}
		}
		got := <-ahead[0]
		ahead = slices.Delete(ahead, 0, 1)
		switch {
		case id.number > previous.number+1:
			return missingSegment(previous.number + 1)
		case got.err != nil:
			return got.err
		case id.hash != previous.hashNext(id.revision, got.stored), id.number == promised.number && id.name != promised.name:
			return changed(id.name)
		}
		if err := visit(id, got.stored); err != nil {
			return err
		}
		previous = id
	}
	if previous.number < promised.number {
		return missingSegment(previous.number + 1)
	}
	return nil
}

func missingSegment(number int) error { return missing(fmt.Sprintf("segment %08d", number)) }

type download struct {
	stored []byte
	err    error
}

// download reads an object in the background.
func (r Reader) download(ctx context.Context, object string) <-chan download {
	done := make(chan download, 1)
	go func() {
		content, _, err := r.open(ctx, object)
		var stored []byte
		if err == nil {
			stored, err = io.ReadAll(progress.Reader(ctx, content, r.Progress))
			content.Close()
		}
		done <- download{stored, err}
	}()
	return done
}
