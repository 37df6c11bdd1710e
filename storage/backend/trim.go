package backend

import "go.etcd.io/bbolt"

// trim truncates the file after the last page of the committed state. A commit that has found the disk full leaves its pages there, and the
// WAL would lack that space. Errors are ignored, because the file is valid either way.
func (h *handle) trim() {
	_ = h.read(func(tx *bbolt.Tx) error {
		info, err := h.file.Stat()
		if err != nil || info.Size() <= tx.Size() {
			return err
		}
		return h.file.Truncate(tx.Size())
	})
}

// trimIfFull frees the pages of a commit that an earlier process did not finish, if the start may need their space.
func (g generation) trimIfFull(d *DB) {
	if free, err := g.fs.Free(g.dir); err == nil && free < growBytes {
		d.trim()
	}
}
