package boltfile

import (
	"bytes"
	"io"
	"slices"
)

// Freelist holds the two writes of a commit that adds a freelist to a file and changes nothing else. As in any commit, List must be
// durable before Meta is written. The zero value writes nothing.
type Freelist struct {
	List, Meta             []byte
	ListOffset, MetaOffset int64
}

// Freelist returns the writes that give the file a freelist, or the zero value if the file already has the correct one. The usage must
// be complete.
func (u *Usage) Freelist() Freelist {
	if u.hasFreelist() {
		return Freelist{}
	}
	// The list goes after the last page. A free page may still belong to the previous state, which bbolt can fall back to.
	m := u.meta
	id, pageSize := m.pages(), m.pageSize()
	list := u.encodeFreelist(id)
	m.set(metaFreelistAt, id)
	m.set(metaPagesAt, id+int64(len(list))/pageSize)
	m.set(metaTxIDAt, m.txID()+1)
	return Freelist{
		List: list, ListOffset: id * pageSize,
		Meta: m.appendPage(nil), MetaOffset: MetaOffset(uint64(m.txID()), pageSize),
	}
}

// hasFreelist reports whether the meta page points to exactly the freelist that the usage implies. A freelist has no checksum, so only
// this comparison detects its corruption.
func (u *Usage) hasFreelist() bool {
	id, pageSize := u.meta.get(metaFreelistAt), u.meta.pageSize()
	if id < MetaPages || id >= u.meta.pages() {
		return false
	}
	var h pageHeader
	if !readFull(u.file, h[:], id*pageSize) {
		return false
	}
	end := id + h.pages()
	if end > u.meta.pages() || slices.Contains(u.used[id:end], true) {
		return false
	}
	for i := id; i < end; i++ {
		u.used[i] = true
	}
	want := u.encodeFreelist(id)
	have := make([]byte, (end-id)*pageSize)
	if len(have) == len(want) && readFull(u.file, have, id*pageSize) && bytes.Equal(have, want) {
		return true
	}
	clear(u.used[id:end])
	return false
}

func readFull(file io.ReaderAt, b []byte, at int64) bool {
	n, _ := file.ReadAt(b, at)
	return n == len(b)
}

// MaxElements is the largest element count that a page header can hold. A freelist with at least that many entries stores its length in
// an extra first entry.
const MaxElements = 0xFFFF

// encodeFreelist returns the freelist as whole pages, starting with page id.
func (u *Usage) encodeFreelist(id int64) []byte {
	var entries []uint64
	for i := int64(MetaPages); i < u.meta.pages(); i++ {
		if !u.used[i] {
			entries = append(entries, uint64(i))
		}
	}
	count := len(entries)
	if count >= MaxElements {
		entries = slices.Insert(entries, 0, uint64(count))
	}
	pageSize := int(u.meta.pageSize())
	pages := (pageHeaderBytes + 8*len(entries) + pageSize - 1) / pageSize
	b := appendPageHeader(nil, uint64(id), kindFreelist, min(count, MaxElements), pages-1)
	for _, entry := range entries {
		b = native.AppendUint64(b, entry)
	}
	return append(b, make([]byte, pages*pageSize-len(b))...)
}
