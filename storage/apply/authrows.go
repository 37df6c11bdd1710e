package apply

import (
	"slices"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/internal/ordered"
	"github.com/quorumkv/quorumkv/storage/auth"
)

// authRows holds unflushed rows of users and roles. It keeps only the newest row of each key: every change encodes the whole user or role,
// so all versions together would take quadratic memory.
type authRows struct {
	newest ordered.Map[string, auth.Row] // nil until the first add
	bytes  int                           // of the keys and values in newest
}

// add stores rows, given oldest first, in place of the earlier rows of their keys.
func (s *authRows) add(rows []auth.Row) {
	if s.newest == nil {
		s.newest = ordered.NewMap[string, auth.Row]()
	}
	for _, r := range rows {
		replaced, _ := s.newest.Set(string(r.Bucket)+"/"+string(r.Key), r) // no bucket has a slash in its name
		invariant.Check(replaced.Bucket == nil || string(replaced.Bucket) == string(r.Bucket),
			"a row of bucket %s replaces a row of bucket %s", r.Bucket, replaced.Bucket)
		s.bytes += len(r.Key) + len(r.Value) - len(replaced.Key) - len(replaced.Value)
	}
}

// all returns the rows, ordered by bucket and key.
func (s *authRows) all() []auth.Row {
	if s.newest == nil {
		return nil
	}
	return slices.Collect(s.newest.Values())
}
