package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"path"
	"path/filepath"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/progress"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// objects is the layout of an archived chain.
type objects struct {
	Destination
	chain chain.Chain
}

func (l objects) tempFile(name string) string { return filepath.Join(l.TempDir, l.chain.Name+"-"+name) }
func (l objects) encrypted() bool             { return len(l.Recipients.Names) > 0 }

func (l objects) putBase(ctx context.Context, stream snapfile.Stream, o snapfile.Options) (file string, b Base, err error) {
	hash := sha256.New()
	file = l.tempFile(chain.BaseName)
	saved, err := snapfile.Upload(ctx, func() (snapfile.Stream, error) { return stream, nil }, file, snapfile.Object{
		Store: l.Store, Name: baseName(l.chain, l.encrypted()), Recipients: l.Recipients,
		Copy: io.MultiWriter(hash, progress.Writer(func(bytes int) { b.Size += int64(bytes) })),
	}, o)
	b.Revision, b.SHA256 = saved.Revision, hex.EncodeToString(hash.Sum(nil))
	return file, b, err
}

func (l objects) putSegment(ctx context.Context, s chain.Segment, previous string, revision int64) (name string, bytes int, err error) {
	stored, err := encodeSegment(s, l.Recipients)
	if err != nil {
		return "", 0, err
	}
	before, ok := parseSegment(previous)
	if !ok {
		before = beforeFirst(l.chain)
	}
	name = before.nameNext(revision, stored, l.encrypted())
	return name, len(stored), objstore.Put(ctx, l.Store, path.Join(l.chain.Name, name), stored)
}

func (l objects) putManifest(ctx context.Context, m *Manifest) error {
	content, err := m.encode()
	if err != nil {
		return err
	}
	return objstore.Put(ctx, l.Store, manifestName(l.chain), content)
}

// isTakenOver may miss another writer without harm, because each manifest names its own branch of segments.
func (l objects) isTakenOver(ctx context.Context, m *Manifest) bool {
	stored, _ := ReadManifest(ctx, l.Store, l.chain)
	return stored != nil && stored.Writer > m.Writer
}
