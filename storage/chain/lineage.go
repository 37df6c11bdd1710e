package chain

import (
	"errors"
	"io/fs"
	"path"
)

// LineageName is the file that tells apart the histories of one cluster ID.
const LineageName = "lineage"

// Lineage returns the content of the chain's lineage file. recorded is false for chains from builds that wrote none.
func (c Chain) Lineage(fsys fs.FS) (lineage string, recorded bool, err error) {
	text, err := fs.ReadFile(fsys, path.Join(c.Name, LineageName))
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	return string(text), err == nil, err
}

// Head is what the small files of a chain say about it.
type Head struct {
	Chain
	Mark       *Mark // nil if the chain was never complete
	Lineage    string
	HasLineage bool // false for chains from builds that recorded none
}

// Head reads the mark and the lineage of a chain.
func (c Chain) Head(fsys fs.FS) (Head, error) {
	h := Head{Chain: c}
	mark, complete, err := c.Complete(fsys)
	if complete {
		h.Mark = &mark
		h.Lineage, h.HasLineage, err = c.Lineage(fsys)
	}
	return h, err
}

// GroupLineages groups the complete chains by the history that they belong to, oldest first. A cluster ID has several lineages if its
// source lost history: a member that was wiped keeps the ID, and so does a restored etcd.
func GroupLineages(heads []Head) (groups [][]Chain) {
	type end struct {
		Head
		group int
	}
	ends := map[uint64]end{} // by cluster ID
	for _, h := range heads {
		if h.Mark == nil {
			continue
		}
		before, ok := ends[h.ClusterID]
		continues := ok && h.Lineage == before.Lineage
		if ok && !h.HasLineage { // only a lower revision shows the loss
			continues = h.Mark.Revision >= before.Mark.Revision || !before.Mark.Time.Before(h.Began)
		}
		group := before.group
		if !continues {
			group, groups = len(groups), append(groups, nil)
		}
		groups[group] = append(groups[group], h.Chain)
		ends[h.ClusterID] = end{h, group}
	}
	return groups
}
