package apply

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// A commit has all changes up to its entry, but only as many deletions of compacted rows as fit. The others are postponed to the next flush.
// The pages that these deletions dirty are limited to maxRewriteBytes, and to a share of the process's memory.
const (
	maxRewriteBytes   = 8 << 20
	maxRewriteDivisor = 64
)

// removalLimit decides how many compacted rows a commit deletes. The zero value allows only the rows of one leaf.
type removalLimit struct {
	window, most int // bytes of dirty pages
	owedRows     int // may exceed the window
}

func (m *Machine) removalLimit() removalLimit {
	most := int64(maxRewriteBytes)
	if memory := m.db.Memory(); memory > 0 {
		most = min(most, memory/maxRewriteDivisor)
	}
	return removalLimit{window: cmp.Or(m.rewriteLimit, int(most)), most: int(most), owedRows: m.owedRows}
}

// plan measures the removal that the limit allows.
func (l removalLimit) plan(f *Flush) (backend.Removal, error) {
	accepted := 0
	return f.db.PlanRemoval(f.rows.RemovalKeys, func(r backend.Removal) bool {
		owes := accepted < l.owedRows
		accepted = r.Rows
		return r.DirtyBytes <= l.most && (r.DirtyBytes <= l.window || owes)
	})
}

// Commit writes the flush to the file and returns once it is durable. If the disk is full, it tries again with the compacted rows of a
// single leaf. After env.ErrNoSpace nothing is written, and Commit or CommitWithoutRemovals may follow.
func (f *Flush) Commit() error {
	if f.batch == nil {
		return nil
	}
	if f.rows.Removals() == 0 {
		return f.commit(backend.Removal{})
	}
	var err error
	for _, limit := range []removalLimit{f.limit, {}} {
		r, planErr := limit.plan(f)
		if planErr != nil {
			return fmt.Errorf("measure the removal of compacted rows: %w", planErr)
		}
		if hasFailed := err != nil && r == f.Removal; hasFailed {
			break
		}
		if err = f.commit(r); !errors.Is(err, env.ErrNoSpace) {
			break
		}
		f.ShortOfSpace = true
	}
	return err
}

// CommitWithoutRemovals is like Commit, but postpones the deletion of all compacted rows.
func (f *Flush) CommitWithoutRemovals() error {
	if f.batch == nil {
		return nil
	}
	return f.commit(backend.Removal{})
}

func (f *Flush) commit(r backend.Removal) error {
	f.Removal = r
	f.rows.LimitRemovals(r.Rows)
	parts := f.batch.Savepoint()
	f.rows.AddTo(f.batch)
	err := f.db.Commit(f.batch)
	if err != nil {
		f.batch.RollbackTo(parts)
	}
	return err
}
