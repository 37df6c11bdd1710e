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

// Lineages groups the complete chains of a folder by the history that they belong to, oldest first. A cluster ID has several
// lineages if its source lost history: a member that was wiped keeps the ID, and so does a restored etcd.
func Lineages(fsys fs.FS) ([][]Chain, error) {
	all, err := List(fsys)
	if err != nil {
		return nil, err
	}
	type end struct {
		group   int
		mark    Mark
		lineage string
	}
	var groups [][]Chain
	ends := map[uint64]end{} // by cluster ID
	for _, c := range all {
		mark, complete, err := c.Complete(fsys)
		if err != nil || !complete {
			continue
		}
		lineage, recorded, err := c.Lineage(fsys)
		if err != nil {
			return nil, err
		}
		before, ok := ends[c.ClusterID]
		continues := ok && lineage == before.lineage
		if ok && !recorded { // only a lower revision shows the loss
			continues = mark.Revision >= before.mark.Revision || !before.mark.Time.Before(c.Began)
		}
		group := before.group
		if !continues {
			group, groups = len(groups), append(groups, nil)
		}
		groups[group] = append(groups[group], c)
		ends[c.ClusterID] = end{group, mark, lineage}
	}
	return groups, nil
}
