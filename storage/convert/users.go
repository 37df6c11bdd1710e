package convert

import (
	"bytes"
	"errors"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/chain"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Auth returns the users, the roles and the authentication setting of the snapshot.
func (s *Source) Auth() (chain.Auth, error) {
	a, _, err := readAuth(s.file)
	return a, err
}

// ReadAuth is [Source.Auth] for a file that was verified before. It also returns the file's revision.
func ReadAuth(name string) (a chain.Auth, revision int64, err error) {
	file, err := backend.OpenForeign(name)
	if err != nil {
		return a, 0, ofFile(err)
	}
	a, revision, err = readAuth(file)
	return a, revision, errors.Join(err, file.Close())
}

func readAuth(file *backend.Foreign) (a chain.Auth, revision int64, err error) {
	err = file.Read(func(tx *bbolt.Tx) error {
		if err := requireKeys(tx); err != nil {
			return err
		}
		a.Revision, a.Enabled = auth.StoredStatus(tx)
		add := func(role bool) func(name, record []byte) error {
			return func(name, record []byte) error {
				a.Rows = append(a.Rows, chain.AuthRow{Role: role, Name: bytes.Clone(name), Value: bytes.Clone(record)})
				return nil
			}
		}
		revision, err = mvcc.StoredRevision(tx)
		return errors.Join(err, auth.StoredRecords(tx, backend.AuthUsers)(add(false)), auth.StoredRecords(tx, backend.AuthRoles)(add(true)))
	})
	return a, revision, ofFile(err)
}

// copyUsers gives the state the users and roles that belong to its revision.
func (s *Source) copyUsers(m *apply.Machine, o Options, f *Founded) error {
	var later *chain.Auth
	if o.Auth != nil {
		later = o.Auth(m.Revision())
	}
	var users auth.Change
	var err error
	switch {
	case o.WithoutAuth && later == nil:
		return nil
	case later == nil:
		err = s.file.Read(func(tx *bbolt.Tx) (err error) {
			users, err = auth.Import(tx)
			return err
		})
	case o.WithoutAuth:
		f.Snapshot.Users, f.Snapshot.Roles = 0, 0
		for _, row := range later.Rows {
			if row.Role {
				f.Snapshot.Roles++
			} else {
				f.Snapshot.Users++
			}
		}
		return nil
	default:
		users, err = importAuth(later)
	}
	if err == nil {
		m.AdoptUsers(users)
	}
	return err
}

// importAuth leaves authentication disabled if there is no root user, which happens if a backup missed the change that added it.
func importAuth(a *chain.Auth) (auth.Change, error) {
	records := func(role bool) auth.Records {
		return func(visit func(name, record []byte) error) (err error) {
			for _, row := range a.Rows {
				if row.Role == role && err == nil {
					err = visit(row.Name, row.Value)
				}
			}
			return err
		}
	}
	disabled, err := auth.ImportRecords(a.Revision, false, records(false), records(true))
	if err != nil || !a.Enabled {
		return disabled, err
	}
	if _, noRoot := disabled.State.Enable(); noRoot != nil {
		return disabled, nil
	}
	return auth.ImportRecords(a.Revision, true, records(false), records(true))
}
