package chain

import (
	"bytes"
	"cmp"
	"slices"
)

// AuthVersion identifies a state of users, roles and the authentication setting. Enabling authentication keeps the auth revision and
// every other change raises it, so versions only grow. Revision is 0 if the version is unknown.
type AuthVersion struct {
	Revision uint64
	Enabled  bool
}

// Compare orders versions by time.
func (v AuthVersion) Compare(other AuthVersion) int {
	return cmp.Or(cmp.Compare(v.Revision, other.Revision), compareBools(v.Enabled, other.Enabled))
}

func compareBools(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

// Auth is the users, the roles and the authentication setting of a snapshot.
type Auth struct {
	AuthVersion
	Rows []AuthRow // users, then roles, each ordered by name
}

// AuthRow is a user or a role as etcd stores it. In a delta, an empty Value is a deletion.
type AuthRow struct {
	Role  bool   `json:"role,omitempty"`
	Name  []byte `json:"name"`
	Value []byte `json:"value,omitempty"`
}

func compareRows(a, b AuthRow) int {
	return cmp.Or(compareBools(a.Role, b.Role), bytes.Compare(a.Name, b.Name))
}

// diffRows returns the delta that turns from into to.
func diffRows(from, to []AuthRow) (delta []AuthRow) {
	for _, row := range from {
		if _, kept := slices.BinarySearchFunc(to, row, compareRows); !kept {
			delta = append(delta, AuthRow{Role: row.Role, Name: row.Name})
		}
	}
	for _, row := range to {
		if i, found := slices.BinarySearchFunc(from, row, compareRows); !found || !bytes.Equal(from[i].Value, row.Value) {
			delta = append(delta, row)
		}
	}
	return delta
}

// patchRows applies a delta in place.
func patchRows(rows, delta []AuthRow) []AuthRow {
	for _, row := range delta {
		switch i, found := slices.BinarySearchFunc(rows, row, compareRows); {
		case found && len(row.Value) == 0:
			rows = slices.Delete(rows, i, i+1)
		case found:
			rows[i] = row
		case len(row.Value) > 0:
			rows = slices.Insert(rows, i, row)
		}
	}
	return rows
}
