package archive

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"path"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// Writer writes one chain. It buffers records in memory until Flush. A failed upload loses nothing: the next call sends the same bytes
// under the same name. A Writer is safe for concurrent use.
type Writer struct {
	store      objstore.Store
	chain      chain.Chain
	recipients encryption.Recipients

	uploading sync.Mutex // allows one upload at a time, and guards the next two fields
	last      segmentID  // the newest segment that was encoded
	unsent    []byte     // that segment, until it is stored

	mu       sync.Mutex // guards all below
	buffer   segment
	hasNews  bool        // the buffer has more than checks that found the source unchanged
	revision int64       // the newest that was added
	check    chain.Check // the newest that was added
	auth     chain.Auth  // the newest that was added
	manifest Manifest
}

// NewWriter begins a chain whose first record will follow revision. It stores nothing yet.
func NewWriter(store objstore.Store, c chain.Chain, lineage string, to encryption.Recipients, revision int64) *Writer {
	return &Writer{
		store: store, chain: c, recipients: to, last: beforeFirst(c), revision: revision,
		manifest: Manifest{Version: version, Chain: c.Name, Lineage: lineage, Recipients: to.Names},
	}
}

// SaveBase receives the snapshot into tempFile, verifies it and stores it. The caller deletes tempFile.
func (w *Writer) SaveBase(ctx context.Context, stream snapfile.Stream, tempFile string, o snapfile.Options) (revision int64, err error) {
	hash := sha256.New()
	var size int64
	saved, err := snapfile.Upload(ctx, func() (snapfile.Stream, error) { return stream, nil }, tempFile, snapfile.Object{
		Store: w.store, Name: baseName(w.chain, len(w.recipients.Names) > 0), Recipients: w.recipients,
		Sent: func(stored []byte) { hash.Write(stored); size += int64(len(stored)) },
	}, o)
	if err != nil {
		return 0, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.manifest.Base = Base{Revision: saved.Revision, Size: size, SHA256: hex.EncodeToString(hash.Sum(nil))}
	w.manifest.Bytes += size
	return saved.Revision, nil
}

// AddRevision buffers a revision and the leases that precede it.
func (w *Writer) AddRevision(records ...chain.Record) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	buffer, revision := w.buffer.revisions, w.revision
	for _, r := range records {
		if buffer, err = r.Append(buffer); err != nil {
			return err
		}
		revision = max(revision, r.Number())
	}
	w.buffer.revisions, w.revision, w.hasNews = buffer, revision, true
	return nil
}

// AddCheck buffers a check of the source. Checks of an idle source cause no segment; they wait for the next one.
func (w *Writer) AddCheck(c chain.Check) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.manifest.Started.IsZero() {
		w.manifest.Started = inMillis(c.Asked)
	} else if g, ok := chain.GapBetween(w.check, c); ok && !c.Denied {
		gaps := append(w.manifest.Gaps, Gap{inMillis(g.From), inMillis(g.To), g.First, g.Last})
		w.manifest.Gaps = gaps[max(0, len(gaps)-maxGaps):]
	}
	w.hasNews = w.hasNews || c.Revision != w.check.Revision || c.Auth != w.check.Auth || c.Denied
	if !c.Denied {
		w.check = c
	}
	w.manifest.Lockout = time.Time{}
	w.buffer.journal, err = c.Append(w.buffer.journal)
	return err
}

// inMillis rounds a time as the journal does.
func inMillis(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()).UTC() }

// AddAuth buffers users and roles. snapshot is as for [chain.AppendAuth].
func (w *Writer) AddAuth(at time.Time, a chain.Auth, snapshot int64) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.buffer.journal, err = chain.AppendAuth(w.buffer.journal, at, w.auth, a, snapshot); err == nil {
		w.auth, w.hasNews = a, true
	}
	return err
}

// AddLockout buffers a record that the source has rejected the backup's user.
func (w *Writer) AddLockout(at time.Time) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.manifest.Lockout, w.hasNews = inMillis(at), true
	w.buffer.journal, err = chain.AppendLockout(w.buffer.journal, at)
	return err
}

// LastCheck returns the newest check that the source has answered.
func (w *Writer) LastCheck() chain.Check {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.check
}

// Buffered returns the number of bytes that the next segment would have.
func (w *Writer) Buffered() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.buffer.size()
}

// Flush stores the buffered records.
func (w *Writer) Flush(ctx context.Context) error {
	w.uploading.Lock()
	defer w.uploading.Unlock()
	return w.flush(ctx)
}

func (w *Writer) flush(ctx context.Context) error {
	if err := w.send(ctx); err != nil {
		return err
	}
	if err := w.seal(); err != nil {
		return err
	}
	return w.send(ctx)
}

// seal turns the buffer into the next segment.
func (w *Writer) seal() error {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.hasNews {
		return nil
	}
	stored, err := w.buffer.encode(w.recipients)
	if err != nil {
		return err
	}
	w.last, w.unsent = w.last.next(w.revision, stored, w.manifest.Encrypted()), stored
	w.buffer, w.hasNews = segment{}, false
	w.manifest.LastSegment = w.last.name
	w.manifest.Bytes += int64(len(stored))
	return nil
}

func (w *Writer) send(ctx context.Context) error {
	if w.unsent == nil {
		return nil
	}
	err := objstore.Put(ctx, w.store, path.Join(w.chain.Name, w.last.name), w.unsent)
	if err == nil {
		w.unsent = nil
	}
	return err
}

// Complete stores the buffered records, and then a manifest which says that the chain is complete up to a check. The snapshot must be
// saved, and the check and everything before it must have been added.
func (w *Writer) Complete(ctx context.Context, c chain.Check) error {
	return w.publish(ctx, func(m *Manifest) {
		m.Revision, m.Time, m.Answered = c.Revision, inMillis(c.Asked), inMillis(c.Answered)
		m.AuthRevision, m.AuthEnabled = c.Auth.Revision, c.Auth.Enabled
	})
}

// Stop stores the buffered records of a complete chain, and notes in the manifest that no more will follow.
func (w *Writer) Stop(ctx context.Context) error {
	return w.publish(ctx, func(m *Manifest) { m.Stopped = true })
}

func (w *Writer) publish(ctx context.Context, update func(*Manifest)) error {
	w.uploading.Lock()
	defer w.uploading.Unlock()
	if err := w.flush(ctx); err != nil {
		return err
	}
	w.mu.Lock()
	update(&w.manifest)
	w.manifest.Gaps = slices.DeleteFunc(w.manifest.Gaps, func(g Gap) bool { return g.Last < w.manifest.Base.Revision })
	content, err := w.manifest.encode()
	w.mu.Unlock()
	if err != nil {
		return err
	}
	return objstore.Put(ctx, w.store, manifestName(w.chain), content)
}
