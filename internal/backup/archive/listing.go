package archive

import (
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// CheckListing returns an error that matches [chain.ErrDamaged] if the listing of a chain lacks the snapshot or a segment, or has other
// sizes than m. The listing must be newer than m, which may be nil for a plain chain.
func CheckListing(c chain.Chain, m *Manifest, entries []objstore.Entry) error {
	if m == nil {
		m = new(Manifest)
	}
	base := path.Base(baseName(c, m.Encrypted()))
	bytes := sizeOf(entries, base)
	if bytes < 0 {
		return missing(base)
	}
	if _, archived := ParseChain(c.Name); !archived {
		for number := range fileNumber(m.LastSegment) {
			if name := chain.RevsName(number + 1); sizeOf(entries, name) < 0 {
				return missing(name)
			}
		}
		return nil
	}
	if bytes != m.Base.Size {
		return changed(base)
	}
	promised, _ := parseSegment(m.LastSegment)
	ids := branch(entries, promised)
	for i := range promised.number {
		if i == len(ids) || ids[i].number != i+1 {
			return missingSegment(i + 1)
		}
		bytes += ids[i].size
	}
	if bytes != m.Bytes {
		return changed("a segment")
	}
	return nil
}

// sizeOf returns -1 for an object that is not listed.
func sizeOf(entries []objstore.Entry, name string) int64 {
	if i := slices.IndexFunc(entries, func(e objstore.Entry) bool { return e.Name == name }); i >= 0 {
		return entries[i].Size
	}
	return -1
}
