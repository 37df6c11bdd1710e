package apply

import (
	"fmt"

	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/lease"
)

// RepeatRevision replays the watch events of the next revision on an adopted state. It calls replaced, which must not use the machine,
// with the lease of each pair that is overwritten or deleted. An error means that the events do not follow from the state, and leaves the
// machine unusable.
func (m *Machine) RepeatRevision(events []*mvccpb.Event, replaced func(lease int64)) error {
	if m.err != nil {
		return m.err
	}
	w := m.kv.Begin()
	defer m.publish()
	defer m.finish(w)
	for _, e := range events {
		id := e.GetKv().GetLease()
		switch {
		case e.GetType() == mvccpb.Event_DELETE:
			w.DeleteRange(e.GetKv().GetKey(), nil)
		case id != 0 && !m.leases.Has(id):
			return fmt.Errorf("key %q of revision %d has lease %x, which does not exist", e.GetKv().GetKey(), w.Revision(), id)
		default:
			w.Put(e.GetKv().GetKey(), e.GetKv().GetValue(), id)
		}
	}
	made := w.Changes()
	for i, e := range events {
		if i >= len(made) || made[i].Delete != (e.GetType() == mvccpb.Event_DELETE) || !proto.Equal(made[i].KV, e.GetKv()) {
			return fmt.Errorf("change %d of revision %d, of key %q, does not follow what is there", i+1, e.GetKv().GetModRevision(),
				e.GetKv().GetKey())
		}
		if id := made[i].PrevLease; id != 0 {
			replaced(id)
		}
	}
	return nil
}

// RepeatGrant makes a lease of an adopted state, unless it is there.
func (m *Machine) RepeatGrant(l lease.Lease) error {
	switch {
	case m.err != nil:
		return m.err
	case !l.Valid():
		return fmt.Errorf("lease %x of %d s", l.ID, l.TTL)
	case !m.leases.Has(l.ID):
		m.leases.Grant(l)
		m.history.grant(l)
	}
	return nil
}

// RepeatRevoke removes a lease from an adopted state, unless the lease has keys. It reports whether the lease is absent afterwards.
func (m *Machine) RepeatRevoke(id int64) (absent bool) {
	keys, exists := m.leases.Held(id)
	if exists && keys.Len() == 0 {
		m.leases.Revoke(id)
		m.history.revoke(id)
	}
	return keys.Len() == 0
}
