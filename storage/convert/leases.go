package convert

import (
	"errors"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/lease"
)

// ReadLeases returns the IDs of the leases in a snapshot file.
func ReadLeases(name string) (ids []int64, err error) {
	file, err := backend.OpenForeign(name)
	if err != nil {
		return nil, ofFile(err)
	}
	err = file.Read(func(tx *bbolt.Tx) error {
		stored, err := lease.Import(tx)
		if err != nil {
			return err
		}
		for _, l := range stored.All() {
			ids = append(ids, l.ID)
		}
		return nil
	})
	return ids, errors.Join(ofFile(err), file.Close())
}
