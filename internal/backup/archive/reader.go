package archive

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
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
	Progress progress.Writer
}

// Open writes the clear text of the snapshot to the file base, and returns the stream of the segments, which are downloaded, verified and
// decrypted as they are read, until ctx ends. The error matches [chain.ErrDamaged] if the snapshot is missing or changed.
func (r Reader) Open(ctx context.Context, base string) (*chain.Stream, error) {
	if err := r.Identities.Match(r.Manifest.Recipients); err != nil {
		return nil, err
	}
	if err := r.readBase(ctx, func(stored io.Reader) error { return r.Identities.Extract(base, stored, r.Manifest.Encrypted()) }); err != nil {
		return nil, err
	}
	next := r.segments(ctx)
	return r.Chain.NewStream(r.Manifest.Check(), func() (segment chain.Segment, err error) {
		id, stored, err := next()
		if err != nil {
			return segment, err
		}
		segment, err = decodeSegment(stored, r.Manifest.Encrypted(), r.Identities)
		return segment, asDamage(err, id.name)
	}), nil
}

// Result says how much of a chain is intact.
type Result struct {
	Last   int64 // the newest revision that can be restored; 0 if the snapshot is missing or changed
	Damage error // the first missing or changed object, or nil
}

// Verify reads all objects and compares their hashes. It needs no key. An error means that the result is unknown.
func (r Reader) Verify(ctx context.Context) (result Result, err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	id, next := segmentID{revision: r.Manifest.Base.Revision}, r.segments(ctx)
	for err = r.readBase(ctx, func(io.Reader) error { return nil }); err == nil; id, _, err = next() {
		result.Last = max(result.Last, id.revision)
	}
	if errors.Is(err, chain.ErrDamaged) {
		result.Damage = err
	} else if err != io.EOF {
		return result, err
	}
	return result, nil
}

// asDamage turns the errors that an object's content causes into damage. The caller has checked that the key matches the manifest.
func asDamage(err error, object string) error {
	if errors.Is(err, encryption.ErrCorrupt) || errors.Is(err, encryption.ErrWrongKey) || errors.Is(err, chain.ErrDamaged) {
		return changed(object)
	}
	return err
}

func (r Reader) readBase(ctx context.Context, consume func(io.Reader) error) error {
	object := path.Base(baseName(r.Chain, r.Manifest.Encrypted()))
	content, size, err := openObject(ctx, r.Store, r.Chain, object)
	if err != nil {
		return err
	}
	defer content.Close()
	if size != r.Manifest.Base.Size {
		return changed(object)
	}
	hash := sha256.New()
	stored := io.TeeReader(content, io.MultiWriter(hash, r.Progress))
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

// segments returns a function that gives the next intact segment, and io.EOF after the last. The downloads end with ctx.
func (r Reader) segments(ctx context.Context) func() (segmentID, []byte, error) {
	entries, listErr := r.Store.List(ctx, r.Chain.Name)
	promised, _ := parseSegment(r.Manifest.LastSegment)
	ids, previous := branch(entries, promised), beforeFirst(r.Chain)
	var ahead []<-chan download
	return func() (id segmentID, stored []byte, err error) {
		switch {
		case listErr != nil, len(ids) == 0 && previous.number >= promised.number:
			return id, nil, cmp.Or(listErr, io.EOF)
		case len(ids) == 0, ids[0].number > previous.number+1:
			return id, nil, missingSegment(previous.number + 1)
		}
		for n, bytes := 0, -ids[0].size; n < min(parallelRequests, len(ids)); n++ {
			if bytes += ids[n].size; n == len(ahead) && bytes <= aheadBytes {
				ahead = append(ahead, r.download(ctx, ids[n].name))
			}
		}
		id, got := ids[0], <-ahead[0]
		if got.err == nil && (id.hash != previous.hashNext(id.revision, got.stored) || id.number == promised.number && id.name != promised.name) {
			got.err = changed(id.name)
		}
		ids, ahead, previous = ids[1:], slices.Delete(ahead, 0, 1), id
		return id, got.stored, got.err
	}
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
		content, _, err := openObject(ctx, r.Store, r.Chain, object)
		var stored []byte
		if err == nil {
			stored, err = io.ReadAll(io.TeeReader(content, r.Progress))
			content.Close()
		}
		done <- download{stored, err}
	}()
	return done
}
