package apply

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// Kind is a kind of command.
type Kind uint8

// The kinds that are told apart.
const (
	KindInternal Kind = iota // what members tell each other
	KindPut
	KindDeleteRange
	KindTxn
	KindCompaction
	KindLeaseGrant
	KindLeaseRevoke
	KindAlarm
	KindMember
	KindAuth // whatever is about users and roles
	Kinds    // how many there are
)

// kindOf returns the kind of a request of etcd's.
func kindOf(r *pb.InternalRaftRequest) Kind {
	switch {
	case r.Put != nil:
		return KindPut
	case r.Txn != nil:
		return KindTxn
	case r.DeleteRange != nil:
		return KindDeleteRange
	case r.Compaction != nil:
		return KindCompaction
	case r.LeaseGrant != nil:
		return KindLeaseGrant
	case r.LeaseRevoke != nil:
		return KindLeaseRevoke
	case r.Alarm != nil:
		return KindAlarm
	case r.ClusterMemberAttrSet != nil:
		return KindMember
	case r.AuthEnable != nil, r.AuthDisable != nil, changesUsers(r):
		return KindAuth
	}
	return KindInternal
}

// Work is what the entries of one Apply asked for.
type Work struct {
	// Succeeded and Failed count commands by kind.
	Succeeded, Failed [Kinds]uint64
	Operations
}

// Operations are counted one by one, those of transactions included. Txns are the transactions that had several.
type Operations struct {
	Ranges, Puts, Deletes, Txns uint64
	PutBytes                    uint64 // keys and values, as the requests had them
}

// Add adds what o counted.
func (s *Operations) Add(o Operations) {
	s.Ranges += o.Ranges
	s.Puts += o.Puts
	s.Deletes += o.Deletes
	s.Txns += o.Txns
	s.PutBytes += o.PutBytes
}

func (s *Operations) put(r *pb.PutRequest) {
	s.Puts++
	s.PutBytes += uint64(len(r.GetKey()) + len(r.GetValue()))
}

// Commands is how many commands there were.
func (w *Work) Commands() (n uint64) {
	for kind := range Kinds {
		n += w.Succeeded[kind] + w.Failed[kind]
	}
	return n
}

func (w *Work) ended(kind Kind, err error) {
	if err != nil {
		w.Failed[kind]++
		return
	}
	w.Succeeded[kind]++
}

// transaction counts the operations of a branch and of those nested in it.
func (w *Work) transaction(b *branch) {
	before := w.Ranges + w.Puts + w.Deletes
	w.operations(b)
	if w.Ranges+w.Puts+w.Deletes-before > 1 {
		w.Txns++
	}
}

func (w *Work) operations(b *branch) {
	for _, op := range b.ops {
		switch op.GetRequest().(type) {
		case *pb.RequestOp_RequestRange:
			w.Ranges++
		case *pb.RequestOp_RequestPut:
			w.put(op.GetRequestPut())
		case *pb.RequestOp_RequestDeleteRange:
			w.Deletes++
		}
	}
	for i := range b.nested {
		w.operations(&b.nested[i])
	}
}
