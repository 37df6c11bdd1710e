package archive

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"path/filepath"
	"sync"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/sys/atomicfile"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// OriginName is the file of a plain chain, and the field of a manifest, that names the first of the consecutive chains which are proven
// to have the same history. It is empty in chains of earlier releases.
const OriginName = "origin"

// files is the layout of a plain chain. It appends the segments to files, because one file for each second would exhaust the inodes of a
// small disk. It never writes to a file that another writer has begun.
type files struct {
	store objstore.Store
	chain chain.Chain

	revisions, journal appendFile
	hasAncestry        bool // the files lineage and origin are written

	mu     sync.Mutex // held while a file of revisions is created, so that isTakenOver never sees the file without its number
	number int        // of the newest file of revisions, which may have no segment yet
}

// appendFile is a file of which size bytes are durable.
type appendFile struct {
	name, magic string
	size        int64
}

func (l *files) tempFile(name string) string { return l.store.Path(path.Join(l.chain.Name, name)) }

func (l *files) putBase(ctx context.Context, stream snapfile.Stream, o snapfile.Options) (string, Base, error) {
	file := l.tempFile(chain.BaseName)
	saved, err := snapfile.Save(ctx, func() (snapfile.Stream, error) { return stream, nil }, file, o)
	return file, Base{Revision: saved.Revision}, err
}

func (l *files) putSegment(_ context.Context, s chain.Segment, _ string, _ int64) (name string, bytes int, err error) {
	var revisions, journal int64
	if l.revisions.name == "" || l.revisions.size >= SegmentBytes {
		err = l.nextFile()
	}
	if err == nil {
		revisions, err = l.append(l.revisions, s.Revisions)
	}
	if err == nil {
		journal, err = l.append(l.journal, s.Journal)
	}
	if err == nil {
		l.revisions.size, l.journal.size = revisions, journal
	} else if _, noRoot := os.Stat(l.store.Path("")); errors.Is(err, fs.ErrNotExist) && noRoot == nil { // not an unmounted disk
		err = damageError{err.Error()}
	}
	return l.revisions.name, 0, err
}

// nextFile begins a file of revisions. That tells an earlier writer that the chain is taken over.
func (l *files) nextFile() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	name := chain.RevsName(l.number + 1)
	file, err := os.OpenFile(l.tempFile(name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		return fmt.Errorf("%w: %s already exists", ErrTakenOver, l.tempFile(name))
	} else if err != nil {
		return err
	}
	l.number, l.revisions = l.number+1, appendFile{name: name, magic: chain.Magic}
	if l.journal.name == "" {
		l.journal = appendFile{name: chain.JournalName(l.number), magic: chain.JournalMagic}
	}
	return file.Close()
}

// append returns the new size. It writes at the durable size, so another attempt overwrites what a failed one has left.
func (l *files) append(f appendFile, data []byte) (size int64, err error) {
	flags := os.O_WRONLY
	if f.size == 0 {
		flags, data = flags|os.O_CREATE, append([]byte(f.magic), data...)
	} else if len(data) == 0 {
		return f.size, nil
	}
	file, err := os.OpenFile(l.tempFile(f.name), flags, 0o600)
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	if info, err := file.Stat(); err == nil && info.Size() < f.size {
		return 0, changed(f.name)
	}
	if _, err = file.WriteAt(data, f.size); err == nil {
		err = file.Sync()
	}
	if err == nil && f.size == 0 {
		err = atomicfile.SyncDir(l.tempFile(""))
	}
	return f.size + int64(len(data)), err
}

func (l *files) putManifest(ctx context.Context, m *Manifest) (err error) {
	put := func(name, text string) {
		if err == nil {
			err = objstore.Put(ctx, l.store, path.Join(l.chain.Name, name), []byte(text))
		}
	}
	if !l.hasAncestry {
		put(chain.LineageName, m.Lineage)
		put(OriginName, m.Origin)
		l.hasAncestry = err == nil
	}
	put(chain.CompleteName, m.Mark().String())
	return err
}

func (l *files) isTakenOver(context.Context, *Manifest) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	_, err := os.Lstat(l.tempFile(chain.RevsName(l.number + 1)))
	return err == nil
}

func fileNumber(name string) (number int) {
	_, _ = fmt.Sscanf(name, "%d", &number) // 0 for no file
	return number
}

// ReadJournal reads the journal of a plain chain. The error matches [chain.ErrDamaged] if the journal is lost: every writer stores a
// journal before it stores an origin.
func ReadJournal(fsys fs.FS, c chain.Chain) (*chain.Journal, error) {
	_, noOrigin := fs.Stat(fsys, path.Join(c.Name, OriginName))
	j, err := c.Journal(fsys)
	if err == nil && j.IsEmpty() && noOrigin == nil {
		return nil, damageError{"the journal is missing or corrupt, so changes to users and gaps are unknown"}
	}
	return j, err
}

// CheckPlainFiles returns an error that matches [chain.ErrDamaged] if a plain chain with a mark lacks a file of revisions. Nothing records
// the number of the last file, so the chain's last revision is compared with the mark.
func CheckPlainFiles(dir string, h chain.Head) error {
	numbers, err := h.Files(os.DirFS(dir))
	if err != nil {
		return err
	}
	for i, number := range numbers {
		if number != i+1 {
			return missing(chain.RevsName(i + 1))
		}
	}
	_, last, err := h.Ends(os.DirFS(dir), math.MaxInt64)
	if err != nil || last.Number() >= h.Mark.Revision {
		return err
	}
	snapshot, _, err := convert.Newest(filepath.Join(dir, h.Name, chain.BaseName))
	if err != nil || snapshot >= h.Mark.Revision {
		return err
	}
	return missing(fmt.Sprintf("revision %d", max(snapshot, last.Number())+1))
}

// ContinuePlain is [Destination.Continue] for a plain chain, whose files say what a manifest would. If the error matches
// [chain.ErrDamaged], the writer only serves to compare the chain with a source.
func (d Destination) ContinuePlain(h chain.Head, origin string) (*Writer, error) {
	fsys, base := os.DirFS(d.Store.Path("")), d.Store.Path(path.Join(h.Name, chain.BaseName))
	numbers, err := h.Files(fsys)
	if err != nil {
		return nil, err
	}
	m := Manifest{Version: version, Lineage: h.Lineage, Origin: origin, Revision: h.Mark.Revision, Time: h.Mark.Time, Started: h.Began}
	if len(numbers) > 0 {
		m.LastSegment = chain.RevsName(numbers[len(numbers)-1])
	}
	first, last, err := h.Ends(fsys, math.MaxInt64)
	m.Tail = HistoryKey(nil).Fingerprint(last.Number(), last.Revision.GetEvents())
	if err == nil && m.Tail.Revision == 0 {
		m.Tail, err = HistoryKey(nil).snapshotFingerprint(base)
	}
	if err == nil && m.Tail.Revision < m.Revision {
		err = missing(fmt.Sprintf("revision %d", m.Tail.Revision+1))
	}
	m.Base.Revision = cmp.Or(first.Number(), m.Tail.Revision)
	w := d.newWriter(h.Chain, m)
	j, journalErr := ReadJournal(fsys, h.Chain)
	if err = errors.Join(err, journalErr); journalErr == nil {
		w.check, w.haveAuth = j.Last(), j.SavedAuthRevision(math.MaxUint64)
	}
	if err == nil && !j.HasSnapshotAuth() {
		err = w.addBaseAuth(base)
	}
	if err == nil && m.LastSegment != "" { // the previous writer may not have synced it
		var file *os.File
		if file, err = os.OpenFile(w.TempFile(m.LastSegment), os.O_RDWR, 0); err == nil {
			err = errors.Join(file.Sync(), file.Close())
		}
	}
	if convert.IsContent(err) || errors.Is(err, chain.ErrNewer) || errors.Is(err, fs.ErrNotExist) {
		err = damageError{err.Error()}
	}
	return w, err
}
