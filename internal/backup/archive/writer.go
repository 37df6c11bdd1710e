package archive

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"os"
	"slices"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// ErrTakenOver means that another run writes to the same backup.
var ErrTakenOver = errors.New("another run has taken over this backup")

// Destination is where and how chains are written.
type Destination struct {
	Store      objstore.Store
	Plain      bool // Store is a directory, and gets plain chains
	Recipients encryption.Recipients
	Key        HistoryKey // for encrypted chains
	TempDir    string     // for the clear-text snapshots of archived chains
}

// layout stores the parts of one chain: as objects, or in the files of a plain chain.
type layout interface {
	// tempFile returns the path of a temporary file that no other chain uses.
	tempFile(name string) string
	// putBase stores the snapshot, and returns a local file that has it in clear text.
	putBase(ctx context.Context, stream snapfile.Stream, o snapfile.Options) (file string, b Base, err error)
	// putSegment stores the segment that follows the one named previous. After an error, it can be called again.
	putSegment(ctx context.Context, s chain.Segment, previous string, revision int64) (name string, bytes int, err error)
	putManifest(ctx context.Context, m *Manifest) error
	// isTakenOver reports whether a later writer has continued the chain.
	isTakenOver(ctx context.Context, m *Manifest) bool
}

// Writer writes one chain. It buffers records in memory until Flush, and a failed Flush loses nothing. Only one goroutine at a time may
// call Flush and Publish. The other methods are safe for concurrent use.
type Writer struct {
	chain.Chain
	to     Destination
	layout layout
	unsent *sealed

	mu       sync.Mutex // guards all below
	buffer   chain.Segment
	hasNews  bool            // the buffer has more than checks that found the source unchanged
	tail     Fingerprint     // of the newest revision that was added
	events   []*mvccpb.Event // of that revision, until its MAC is needed
	check    chain.Check     // the newest that the source has answered
	auth     chain.Auth      // the newest that this writer has added
	seenAuth uint64          // the highest auth revision of a check
	haveAuth uint64          // the highest auth revision whose users were added
	manifest Manifest        // describes only segments that are stored
}

// sealed is a segment with the state of the chain at its end.
type sealed struct {
	chain.Segment
	tail      Fingerprint
	savedAuth uint64
}

// Create begins a chain whose first record will follow revision. c must be later than the other chains of its cluster.
func (d Destination) Create(c chain.Chain, lineage, origin string, revision int64) *Writer {
	return d.newWriter(c, Manifest{
		Version: version, Chain: c.Name, Lineage: lineage, Origin: origin, Recipients: d.Recipients.Names, Tail: Fingerprint{Revision: revision},
	})
}

// Continue returns a writer that goes on where a manifest ends. It stores nothing yet.
func (d Destination) Continue(c chain.Chain, m Manifest) *Writer {
	w := d.newWriter(c, m)
	// The journal lacks this check if the source was idle, and a gap would then seem to begin earlier.
	w.check = m.Check()
	w.buffer.Journal, _ = w.check.Append(nil) // a check has a fixed size
	return w
}

func (d Destination) newWriter(c chain.Chain, m Manifest) *Writer {
	var generation int
	_, _ = fmt.Sscanf(m.Writer, "%d", &generation) // a new chain has none
	m.Writer, m.Stopped = fmt.Sprintf("%09d-%.8s", generation+1, rand.Text()), false
	if !m.Encrypted() {
		d.Key = nil
	}
	w := &Writer{Chain: c, to: d, layout: objects{d, c}, tail: m.Tail, haveAuth: m.SavedAuth, manifest: m}
	if _, archived := ParseChain(c.Name); !archived {
		w.layout = &files{store: d.Store, chain: c, number: fileNumber(m.LastSegment)}
	}
	return w
}

// TempFile returns the path of a temporary file that no other chain uses.
func (w *Writer) TempFile(name string) string { return w.layout.tempFile(name) }

// SaveBase receives the snapshot, verifies it and stores it.
// It returns the IDs of the snapshot's leases.
func (w *Writer) SaveBase(ctx context.Context, stream snapfile.Stream, o snapfile.Options) (leases []int64, err error) {
	file, base, err := w.layout.putBase(ctx, stream, o)
	if !w.to.Plain {
		defer os.Remove(file)
	}
	if err != nil {
		return nil, err
	}
	tail, err := w.to.Key.snapshotFingerprint(file)
	if err == nil {
		err = w.addBaseAuth(file)
	}
	if err == nil {
		leases, err = convert.ReadLeases(file)
	}
	if err != nil {
		return nil, err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	if tail.Revision > w.tail.Revision || tail.Revision == w.tail.Revision && w.events == nil && w.tail.MAC == "" {
		w.tail, w.events, w.hasNews = tail, nil, true
	}
	w.manifest.Base = base
	w.manifest.Bytes += base.Size
	return leases, nil
}

func (w *Writer) addBaseAuth(file string) error {
	users, revision, err := convert.ReadAuth(file)
	if err != nil {
		return err
	}
	return w.AddAuth(w.Began, users, revision)
}

// AddRevision buffers a revision and the leases that precede it, or only leases.
func (w *Writer) AddRevision(records ...chain.Record) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	buffer := w.buffer.Revisions
	for _, r := range records {
		if buffer, err = r.Append(buffer); err != nil {
			return err
		}
	}
	if r := records[len(records)-1]; r.Number() > w.tail.Revision { // the snapshot may be further
		w.tail, w.events = Fingerprint{Revision: r.Number()}, r.Revision.GetEvents()
	}
	w.buffer.Revisions, w.hasNews = buffer, true
	return nil
}

// AddCheck buffers a check of the source. Checks of an idle source cause no object; they wait for the next one.
func (w *Writer) AddCheck(c chain.Check) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.manifest.Started.IsZero() {
		w.manifest.Started = inMillis(c.Asked)
	} else if g, ok := chain.ClockStepBetween(w.check, c); ok {
		w.addGap(g)
	} else if g, ok := chain.GapBetween(w.check, c); ok && !c.Denied {
		w.addGap(g)
	}
	w.hasNews = w.hasNews || w.to.Plain || c.Revision != w.check.Revision || c.Auth != w.check.Auth || c.Denied || c.Resumed
	if !c.Denied {
		w.check = c
	}
	w.seenAuth, w.manifest.Lockout = max(w.seenAuth, c.Auth.Revision), time.Time{}
	w.buffer.Journal, err = c.Append(w.buffer.Journal)
	return err
}

func (w *Writer) addGap(g chain.Gap) {
	g.From, g.To = inMillis(g.From), inMillis(g.To)
	gaps := append(w.manifest.Gaps, g)
	w.manifest.Gaps = gaps[max(0, len(gaps)-maxGaps):]
}

// inMillis rounds a time as the journal does.
func inMillis(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()).UTC() }

// AddAuth buffers users and roles. snapshot is as for [chain.AppendAuth].
func (w *Writer) AddAuth(at time.Time, a chain.Auth, snapshot int64) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.buffer.Journal, err = chain.AppendAuth(w.buffer.Journal, at, w.auth, a, snapshot); err == nil {
		w.auth, w.haveAuth, w.hasNews = a, max(w.haveAuth, a.Revision), true
	}
	return err
}

// AddLockout buffers a record that the source has rejected the backup's user.
func (w *Writer) AddLockout(at time.Time) (err error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.manifest.Lockout, w.hasNews = inMillis(at), true
	w.buffer.Journal, err = chain.AppendLockout(w.buffer.Journal, at)
	return err
}

// Manifest describes what is stored. Its mark is zero before the first [Writer.Publish], and its Base until the snapshot is stored.
func (w *Writer) Manifest() *Manifest {
	w.mu.Lock()
	defer w.mu.Unlock()
	m := w.manifest
	m.Gaps = slices.DeleteFunc(slices.Clone(m.Gaps), func(g chain.Gap) bool { return g.Last < m.Base.Revision })
	return &m
}

// End returns the fingerprint of the newest revision, and the newest check that the source has answered. Both may still be buffered.
func (w *Writer) End() (Fingerprint, chain.Check) {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.fingerprint(), w.check
}

func (w *Writer) fingerprint() Fingerprint {
	if w.events != nil {
		w.tail, w.events = w.to.Key.Fingerprint(w.tail.Revision, w.events), nil
	}
	return w.tail
}

// Has reports whether everything was added that the source had at a check. Enabling authentication changes no user, so the check that
// saw it is enough.
func (w *Writer) Has(c chain.Check) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return c.Revision != 0 && w.manifest.Base.Revision != 0 && w.tail.Revision >= c.Revision && w.haveAuth >= c.Auth.Revision
}

// LacksAuth reports whether a check has seen users that were not added yet.
func (w *Writer) LacksAuth() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.seenAuth > w.haveAuth
}

// IsFull reports whether the buffer should be stored before more is added.
func (w *Writer) IsFull() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.buffer.Journal)+len(w.buffer.Revisions) >= SegmentBytes
}

// Flush stores the buffered records.
func (w *Writer) Flush(ctx context.Context) error {
	if err := w.send(ctx); err != nil {
		return err
	}
	w.mu.Lock()
	if w.hasNews {
		w.unsent, w.buffer, w.hasNews = &sealed{w.buffer, w.fingerprint(), w.haveAuth}, chain.Segment{}, false
	}
	w.mu.Unlock()
	return w.send(ctx)
}

func (w *Writer) send(ctx context.Context) error {
	s := w.unsent
	if s == nil {
		return nil
	}
	name, bytes, err := w.layout.putSegment(ctx, s.Segment, w.Manifest().LastSegment, s.tail.Revision)
	if err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.unsent, w.manifest.LastSegment, w.manifest.Tail, w.manifest.SavedAuth = nil, name, s.tail, s.savedAuth
	w.manifest.Bytes += int64(bytes)
	return nil
}

// Publish stores the buffered records, and then a manifest which says that the chain is complete up to a check. That is the check of the
// previous manifest, or one for which [Writer.Has] holds. stopped says that no more will follow.
func (w *Writer) Publish(ctx context.Context, now time.Time, c chain.Check, stopped bool) error {
	if err := w.Flush(ctx); err != nil {
		return err
	}
	if w.IsTakenOver(ctx) {
		return ErrTakenOver
	}
	m := w.Manifest()
	m.setCheck(c)
	m.Updated, m.Stopped = inMillis(now), stopped
	if err := w.layout.putManifest(ctx, m); err != nil {
		return err
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.manifest.setCheck(c)
	return nil
}

// IsTakenOver reports whether a later writer has continued the chain.
func (w *Writer) IsTakenOver(ctx context.Context) bool {
	m := w.Manifest()
	return m.Revision != 0 && w.layout.isTakenOver(ctx, m)
}
