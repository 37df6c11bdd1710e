package archive

import (
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// Extract verifies and decrypts the chain into a new subdirectory of parent, in the format of package chain. If an object is missing or
// changed, the subdirectory has what precedes that object. After an error, or a result without a revision, its content is not valid.
func (r Reader) Extract(ctx context.Context, parent string) (Result, error) {
	if err := r.Identities.Match(r.Manifest.Recipients); err != nil {
		return Result{}, err
	}
	dir := filepath.Join(parent, r.Chain.Name)
	if err := os.Mkdir(dir, 0o700); err != nil {
		return Result{}, err
	}
	files := fileSet{dir: dir}
	base := files.create(chain.BaseName, "")
	revisions := files.create(chain.RevsName(1), chain.Magic)
	journal := files.create(chain.JournalName(1), chain.JournalMagic)
	files.create(chain.CompleteName, r.Manifest.Mark().String())
	if files.err != nil {
		return Result{}, files.close()
	}
	result, err := r.read(ctx,
		func(stored io.Reader) error { return r.extractBase(base, stored) },
		func(stored []byte) error { return r.extractSegment(journal, revisions, stored) })
	if err == nil && result.Damage == nil {
		err = r.confirmMark(parent, journal)
	}
	return result, errors.Join(err, files.close())
}

func (r Reader) extractBase(to io.Writer, from io.Reader) (err error) {
	if r.Manifest.Encrypted() {
		if from, err = r.Identities.Decrypt(from); err != nil {
			return err
		}
	}
	_, err = io.Copy(to, from)
	return err
}

func (r Reader) extractSegment(journal, revisions io.Writer, data []byte) (err error) {
	if r.Manifest.Encrypted() {
		if data, err = decryptAll(data, r.Identities); err != nil {
			return err
		}
	}
	s, ok := decodeSegment(data)
	if !ok {
		return chain.ErrDamaged
	}
	if _, err := journal.Write(s.journal); err != nil {
		return err
	}
	_, err = revisions.Write(s.revisions)
	return err
}

// confirmMark appends the manifest's check to the journal if no segment has it, which is the case while the source is idle.
func (r Reader) confirmMark(parent string, to io.Writer) error {
	journal, err := r.Chain.Journal(os.DirFS(parent))
	if err != nil || journal.Confirms(r.Manifest.Mark()) {
		return err
	}
	record, err := r.Manifest.Check().Append(nil)
	if err == nil {
		_, err = to.Write(record)
	}
	return err
}

// fileSet creates files in a directory, and collects the errors.
type fileSet struct {
	dir   string
	files []*os.File
	err   error
}

func (s *fileSet) create(name, content string) *os.File {
	file, err := os.OpenFile(filepath.Join(s.dir, name), os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err == nil {
		s.files = append(s.files, file)
		_, err = file.WriteString(content)
	}
	s.err = errors.Join(s.err, err)
	return file
}

func (s *fileSet) close() error {
	for _, file := range s.files {
		s.err = errors.Join(s.err, file.Close())
	}
	return s.err
}
