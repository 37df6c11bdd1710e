package backend

import (
	"errors"
	"fmt"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend/internal/boltfile"
)

// settle makes the state that d has just read durable, and then writes the freelist.
//
// The previous process may have died between writing a meta page and syncing it. bbolt would read that page from the page cache, and its
// next commit would overwrite pages that only the previous state needs. A power cut during that commit would bring back the previous
// state, corrupted. settle rewrites the meta page before the sync, because the kernel marks a page as clean after a failed sync. The
// pages that the meta page refers to were synced before it was first written.
//
// The freelist is written like a commit: the list is durable before the meta page that points to it. If the disk has no space for the
// list, bbolt finds the free pages itself.
func (g generation) settle(d *DB, free boltfile.Freelist) error {
	at, err := d.newestMeta()
	if err != nil {
		return err
	}
	file, err := g.fs.Open(g.file(dbName))
	if err != nil {
		return fmt.Errorf("open %s to sync it: %w", g.file(dbName), err)
	}
	page := make([]byte, d.pageSize)
	_, err = file.ReadAt(page, at)
	if errors.Is(err, env.ErrUnreadable) {
		err = fmt.Errorf("%w: %w", ErrDamaged, err)
	}
	if err == nil {
		_, err = file.WriteAt(page, at)
	}
	if err == nil && free.List != nil {
		if _, err = file.WriteAt(free.List, free.ListOffset); errors.Is(err, env.ErrNoSpace) {
			free, err = boltfile.Freelist{}, nil
		}
	}
	if err == nil {
		err = file.Sync()
	}
	if err == nil && free.Meta != nil {
		if _, err = file.WriteAt(free.Meta, free.MetaOffset); err == nil {
			err = file.Sync()
		}
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return fmt.Errorf("sync the newest meta page: %w", err)
	}
	return nil
}

// newestMeta is the offset of the meta page that the next commit does not write. After a snapshot was installed both are of
// the same state.
func (h *handle) newestMeta() (at int64, err error) {
	err = h.read(func(tx *bbolt.Tx) error {
		at = boltfile.MetaOffset(uint64(tx.ID()), int64(h.pageSize))
		return nil
	})
	return at, err
}
