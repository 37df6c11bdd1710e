package convert

import (
	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Newest returns the newest revision, and its changes in their order, as a watch tells them. There may be none: the store is empty, or a
// compaction has removed them.
func (s *Source) Newest() (revision int64, changes []*mvccpb.Event, err error) {
	err = s.file.Read(func(tx *bbolt.Tx) error {
		if err := requireKeys(tx); err != nil {
			return err
		}
		if revision, err = mvcc.StoredRevision(tx); err != nil {
			return err
		}
		events, err := mvcc.StoredEvents(tx, revision)
		for _, e := range events {
			change := &mvccpb.Event{Kv: e.KV}
			if e.Delete {
				change.Type = mvccpb.Event_DELETE
			}
			changes = append(changes, change)
		}
		return err
	})
	return revision, changes, ofFile(err)
}

// Newest is [Source.Newest] for a file that was verified before.
func Newest(name string) (revision int64, changes []*mvccpb.Event, err error) {
	file, err := backend.OpenForeign(name)
	if err != nil {
		return 0, nil, ofFile(err)
	}
	defer file.Close()
	return (&Source{file: file}).Newest()
}
