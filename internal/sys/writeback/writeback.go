// Package writeback has large files written to the disk steadily while they grow. All of it at the end would hold up others that sync small
// files on the same disk, such as a member its log, and leave the disk idle until then.
package writeback

import "os"

// partBytes is how much is given to the disk at a time.
const partBytes = 4 << 20

// File is a file that is written from its beginning to its end. It need not be closed in the end, but the file has to be.
type File struct {
	file           *os.File
	written, given int64
	await          func(*os.File) error // tests replace it
}

// New returns a File for one that is empty.
func New(f *os.File) *File { return &File{file: f, await: await} }

func (f *File) Write(p []byte) (int, error) {
	n, err := f.file.Write(p)
	f.written += int64(n)
	for ; err == nil && f.written-f.given >= partBytes; f.given += partBytes {
		err = f.await(f.file) // the previous part, so that the disk's queue holds only one
		begin(f.file, f.given, partBytes)
	}
	return n, err
}

// Begin has the disk write what is in memory of a file, and returns when most of it is under way. What goes wrong shows when the file is
// synced.
func Begin(f *os.File) { begin(f, 0, 0) }
