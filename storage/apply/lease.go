package apply

import (
	"fmt"
	"strings"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/lease"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// LeaseChange is a grant or a revocation.
type LeaseChange struct {
	// Index is that of the entry with the command.
	Index uint64
	lease.Lease
	Revoked bool
}

// Leases lists the leases in order of ids.
func (m *Machine) Leases() []lease.Lease { return m.leases.All() }

// LeaseKeys lists the keys of a lease in order. ok is false when there is no such lease.
func (m *Machine) LeaseKeys(id int64) (keys []string, ok bool) { return m.leases.Keys(id) }

// leaseGrant creates a lease. The member that proposed it has chosen the id, and raised the time to live to its configured minimum.
func (m *Machine) leaseGrant(req *pb.LeaseGrantRequest, want bool) (Response, error) {
	l := lease.Lease{ID: req.GetID(), TTL: req.GetTTL()}
	switch {
	case !l.Valid():
		return Response{}, ErrMalformedRequest
	case m.leases.Has(l.ID):
		return Response{}, ErrLeaseExists
	}
	m.leases.Grant(l)
	m.history.grant(l)
	m.leaseChanges = append(m.leaseChanges, LeaseChange{Index: m.index + 1, Lease: l})
	resp := Response{Revision: m.kv.Revision()}
	if want {
		resp.LeaseGrant = &pb.LeaseGrantResponse{
			Header: &pb.ResponseHeader{Revision: resp.Revision}, ID: l.ID, TTL: l.TTL,
		}
	}
	return resp, nil
}

// leaseRevoke ends a lease and deletes its keys, in order and in one revision. A lease without keys makes no revision.
func (m *Machine) leaseRevoke(req *pb.LeaseRevokeRequest, want bool) (Response, error) {
	id := req.GetID()
	if !m.leases.Has(id) {
		return Response{}, ErrLeaseNotFound
	}
	w := m.kv.Begin()
	w.DeleteKeys(m.leases.Drop(id).All())
	for e := range w.EachChange { // as in finish, but there is no lease left to detach the keys from
		m.history.change(e)
	}
	w.End()
	m.history.revoke(id)
	m.leaseChanges = append(m.leaseChanges, LeaseChange{Index: m.index + 1, Lease: lease.Lease{ID: id}, Revoked: true})
	resp := Response{Revision: m.kv.Revision()}
	if want {
		resp.LeaseRevoke = &pb.LeaseRevokeResponse{Header: &pb.ResponseHeader{Revision: resp.Revision}}
	}
	return resp, nil
}

func (h *history) grant(l lease.Lease) {
	h.buf = append(h.buf[:0], tagGrant)
	h.u64(uint64(l.ID), uint64(l.TTL))
	h.write()
}

func (h *history) revoke(id int64) {
	h.buf = append(h.buf[:0], tagRevoke)
	h.u64(uint64(id))
	h.write()
}

// leaseMissing reports whether a put names a lease that does not exist.
func leaseMissing(leases *lease.Set, req *pb.PutRequest) bool {
	return req.GetLease() != 0 && !leases.Has(req.GetLease())
}

// attach updates which keys the leases hold: a pair that is replaced or deleted leaves its lease, and a new pair joins the lease
// that it names.
func (p *leasePart) attach(e *mvcc.Event) {
	joins := int64(0)
	if !e.Delete {
		joins = e.KV.Lease
	}
	if e.PrevLease == joins {
		return
	}
	if e.PrevLease != 0 {
		p.Detach(e.PrevLease, string(e.KV.Key))
	}
	if joins != 0 {
		p.Attach(joins, string(e.KV.Key))
	}
}

// attachAll finds the keys of each lease in the store.
func (p *leasePart) attachAll(kv *mvcc.Store) (err error) {
	kv.Leased(func(key string, id int64) {
		if !p.Attach(id, strings.Clone(key)) {
			err = fmt.Errorf("key %q with lease %x, which does not exist: %w", key, id, backend.ErrDamaged)
		}
	})
	return err
}

// leasePart has the leases. Their keys are not stored: attachAll finds them.
type leasePart struct {
	*lease.Set
}

func (p *leasePart) show(v *View) { v.Leases = p.View() }

func (p *leasePart) reset([]Member) {}

func (p *leasePart) sum() uint32 { return uint32(p.Len()) }

func (p *leasePart) save(b *backend.Batch) { p.Seal(b) }

func (p *leasePart) saved() { p.Flushed() }

func (p *leasePart) notSaved() { p.NotFlushed() }

func (p *leasePart) load(tx *bbolt.Tx, count uint32) (err error) {
	if p.Set, err = lease.Load(tx); err != nil {
		return err
	}
	if p.sum() != count {
		return fmt.Errorf("find %d leases of %d: %w", p.Len(), count, backend.ErrDamaged)
	}
	return nil
}
