package apply

import (
	"fmt"
	"slices"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Machine is the replicated state and the code that changes it. It belongs to one goroutine, except for the [Flush] under way.
type Machine struct {
	state
	db      *backend.DB
	kv      *mvcc.Store
	history history
	view    *View
	// durable is the applied index of the last flush. sealed is that of the flush under way, or durable if no flush is under way.
	durable, sealed uint64
	// removedBytes is the size of the compacted rows that were removed since the last Seal.
	removedBytes int
	// removedAhead is the bytes that CompactAfter has removed beyond the share of the writes so far.
	removedAhead uint64
	rewriteLimit int  // see LimitRewrites
	overtaken    bool // the last compaction came before the rows of the previous one were removed
	// owedRows is how many rows writes have removed while overtaken, less the rows that commits have deleted since.
	owedRows int
	overdue  bool // the last commit has postponed owed rows
	flushing bool // between Seal and Flushed
	// largestDelete is the most bytes of unflushed tombstones that one entry has added, after the last Seal and before it.
	largestDelete struct{ fresh, sealed int }
	// err is the first failure. From then on memory and peers may disagree, so nothing is applied or flushed any more.
	err error

	// leaseChanges, confChanged and work are those of the Apply under way, kind that of its command under way.
	leaseChanges []LeaseChange
	confChanged  []ConfChanged
	work         Work
	kind         Kind
	reads        responseReads

	// batch is what the flush under way writes. It is empty if no flush is under way.
	batch backend.Batch
	// Kept between entries to save allocations. usual has nothing but header and putRequest, or a transaction.
	commands       []Command
	request, usual pb.InternalRaftRequest
	putRequest     pb.PutRequest
	header         pb.RequestHeader
}

// Outcome is what became of the entries of one Apply.
type Outcome struct {
	// View is the state after the last of them.
	View *View
	// Results answers the commands of the node that asked, in order.
	Results []Result
	// Leases are the leases that were granted or revoked, in order, by commands of all members.
	Leases []LeaseChange
	// Conf are the changes of members, and the settling entries behind them, in order.
	Conf []ConfChanged
	Work Work
}

// Result is the answer to one command.
type Result struct {
	ID       RequestID
	Response Response
	Err      error
}

// Response has at most one of the pointers set: some commands have no answer of their own. The headers have only a revision.
type Response struct {
	Put         *pb.PutResponse
	DeleteRange *pb.DeleteRangeResponse
	Txn         *pb.TxnResponse
	Compaction  *pb.CompactionResponse
	LeaseGrant  *pb.LeaseGrantResponse
	LeaseRevoke *pb.LeaseRevokeResponse
	Alarm       *pb.AlarmResponse
	// Revision is that of the store after the command.
	Revision int64
	// Deferred is nil unless the response lacks reads that exceeded the budget of [Machine.DeferReadsBeyond].
	Deferred *DeferredReads
}

// Open loads the state as of the last flush.
func Open(db *backend.DB, clusterID uint64, recent mvcc.Recent) (*Machine, error) {
	m := &Machine{db: db}
	if err := db.Read(m.load); err != nil {
		return nil, fmt.Errorf("load state: %w", err)
	}
	if m.clusterID != clusterID {
		return nil, fmt.Errorf("open state of cluster %x as %x: %w", m.clusterID, clusterID, ErrClusterMismatch)
	}
	var err error
	if m.kv, err = mvcc.Open(db, recent); err != nil {
		return nil, fmt.Errorf("open key-value store: %w", err)
	}
	if err := m.leases.attachAll(m.kv); err != nil {
		return nil, err
	}
	m.history.sum, m.durable, m.sealed = m.hash, m.index, m.index
	m.publish()
	return m, nil
}

// Applied returns the last entry applied.
func (m *Machine) Applied() (index, term uint64) { return m.index, m.term }

// ConfState returns raft's configuration as of the last entry applied. It must not be changed.
func (m *Machine) ConfState() *raftpb.ConfState { return m.conf.get() }

// HistoryHash returns the hash of all that was applied. Replicas at the same index have the same.
func (m *Machine) HistoryHash() uint64 { return m.history.sum }

// Revision returns the store's current revision.
func (m *Machine) Revision() int64 { return m.kv.Revision() }

// View returns the state after the last Apply.
func (m *Machine) View() *View { return m.view }

// Apply applies committed entries, which must follow those applied before without a gap. Only commands of self's member
// and epoch get results. After an error the machine is of no further use.
func (m *Machine) Apply(entries []*raftpb.Entry, self RequestID) (Outcome, error) {
	return m.ApplyWithin(entries, self, nil)
}

// ApplyWithin is Apply, but it stops when too much is not flushed: before an entry that deletes several keys by range or by lease if the
// rows or the bytes have reached limit, and before any entry if the bytes without the largest delete have reached three times the limit.
// The outcome's view tells how far it came. A nil limit never stops it.
func (m *Machine) ApplyWithin(entries []*raftpb.Entry, self RequestID, limit *Backlog) (Outcome, error) {
	if m.err != nil {
		return Outcome{}, m.err
	}
	m.reads.spent = 0
	var results []Result
	for _, e := range entries {
		if limit != nil && m.waitsForFlush(e, limit) {
			break
		}
		tombstones := m.kv.UnflushedTombstoneBytes()
		var err error
		if results, err = m.applyEntry(e, self, results); err != nil {
			m.err = fmt.Errorf("apply entry %d of term %d: %w", e.GetIndex(), e.GetTerm(), err)
			return Outcome{}, m.err
		}
		m.largestDelete.fresh = max(m.largestDelete.fresh, m.kv.UnflushedTombstoneBytes()-tombstones)
	}
	m.publish()
	out := Outcome{View: m.view, Results: results, Leases: m.leaseChanges, Conf: m.confChanged, Work: m.work}
	m.leaseChanges, m.confChanged, m.work = nil, nil, Work{}
	return out, nil
}

func (m *Machine) applyEntry(e *raftpb.Entry, self RequestID, results []Result) ([]Result, error) {
	if e.GetIndex() != m.index+1 || e.GetTerm() < m.term {
		return nil, fmt.Errorf("after entry %d of term %d: %w", m.index, m.term, ErrOutOfOrder)
	}
	m.history.begin(e.GetIndex(), e.GetTerm())
	var err error
	switch data := e.GetData(); {
	case e.GetType() != raftpb.EntryNormal:
		results, err = m.applyConfChange(e, self, results)
	case len(data) == 0: // a leader's first
	case data[0] == levelVersion:
		err = m.raise(data)
	default:
		results, err = m.applyBatch(data, e.GetTerm(), self, results)
	}
	if err != nil {
		return nil, err
	}
	m.history.end()
	m.index, m.term = e.GetIndex(), e.GetTerm()
	m.checks.endEntry(m.index, m.history.sum)
	return results, nil
}

func (m *Machine) applyBatch(data []byte, term uint64, self RequestID, results []Result) ([]Result, error) {
	var err error
	if m.commands, err = appendBatch(m.commands[:0], data); err != nil {
		return nil, err
	}
	own := 0
	for i := range m.commands {
		if m.commands[i].ID.Member == self.Member {
			own++
		}
	}
	results = slices.Grow(results, own)
	for i := range m.commands {
		if results, err = m.applyCommand(&m.commands[i], term, self, results); err != nil {
			return nil, err
		}
	}
	clear(m.commands) // lets go of data
	m.putRequest.Reset()
	m.usual.Txn = nil
	return results, nil
}

func (m *Machine) applyCommand(c *Command, term uint64, self RequestID, results []Result) ([]Result, error) {
	want := c.ID.Member == self.Member && c.ID.Epoch == self.Epoch
	m.history.command(c.ID)
	m.kind = KindInternal
	resp, err := m.execute(c, term, want)
	resp.Deferred = m.reads.take()
	code, ok := outcomeOf(err)
	if !ok {
		return nil, err
	}
	m.work.ended(m.kind, err)
	m.history.outcome(code, m.kv.Revision())
	if want {
		results = append(results, Result{ID: c.ID, Response: resp, Err: err})
	}
	return results, nil
}

// execute carries out a command in an entry of the given term.
func (m *Machine) execute(c *Command, term uint64, want bool) (Response, error) {
	if c.IsCheck() || isOwn(c.Request) && m.roster.get().Level < LevelOf(c.Request) {
		return m.compare(c)
	}
	m.checks.stirred = true
	w := m.window(c.ID.Member)
	if w == nil {
		return Response{}, ErrNotMember
	}
	if !w.admit(c.ID.Epoch, c.ID.Counter) {
		return Response{}, ErrDuplicate
	}
	if c.Term != 0 && c.Term != term {
		return Response{}, ErrStaleTerm
	}
	if IsCompressed(c.Request) {
		return m.executeCompressed(c.Request, want)
	}
	if isOwn(c.Request) {
		return m.executeOwn(c)
	}
	r := m.decode(c.Request)
	if r == nil {
		return Response{}, ErrMalformedRequest
	}
	return m.executeRequest(r, want)
}

// executeRequest checks the permissions for a request of etcd's API, and carries it out.
func (m *Machine) executeRequest(r *pb.InternalRaftRequest, want bool) (Response, error) {
	m.kind = kindOf(r)
	if err := m.judge(r); err != nil {
		return Response{}, err
	}
	switch {
	case r.Put != nil:
		return m.put(r.Put, want)
	case r.Txn != nil:
		return m.txn(r.Txn, want)
	case r.DeleteRange != nil:
		return m.deleteRange(r.DeleteRange, want)
	case r.Compaction != nil:
		return m.compaction(r.Compaction, want)
	case r.LeaseGrant != nil:
		return m.leaseGrant(r.LeaseGrant, want)
	case r.LeaseRevoke != nil:
		return m.leaseRevoke(r.LeaseRevoke, want)
	case r.Alarm != nil:
		return m.alarm(r.Alarm, want)
	case r.ClusterMemberAttrSet != nil:
		return m.setAttributes(r.ClusterMemberAttrSet)
	}
	return m.changeUsers(r)
}

// decode returns a request of etcd's, nil if it is malformed. It is good until the next one.
func (m *Machine) decode(request []byte) *pb.InternalRaftRequest {
	r := &m.usual
	r.Header, r.Put, r.Txn = &m.header, nil, nil
	m.putRequest.Reset()
	if decodePut(request, &m.putRequest, &m.header) {
		r.Put = &m.putRequest
		return r
	}
	if r.Txn = decodeTxn(request, &m.header); r.Txn != nil {
		return r
	}
	if proto.Unmarshal(request, &m.request) != nil {
		return nil
	}
	return &m.request
}

// executeOwn carries out a request that etcd does not have.
func (m *Machine) executeOwn(c *Command) (Response, error) {
	switch fields := c.Request[2:]; c.Request[1] {
	case kindClaim:
		return m.claim(fields)
	case kindUpdate:
		return m.update(fields)
	case kindTokenKey:
		return m.addTokenKey(c.ID.Member, fields)
	case kindEnableCompression:
		return Response{Revision: m.kv.Revision()}, nil
	}
	return Response{}, ErrMalformedRequest // a change is an entry of its own
}

// finish ends a command's write transaction. It adds the changes to the history hash and updates the keys of leases.
func (m *Machine) finish(w *mvcc.WriteTxn) {
	for e := range w.EachChange {
		m.history.change(e)
		m.leases.attach(e)
	}
	w.End()
}

// Condemn stops the machine, because its file was found damaged: nothing is applied or flushed any more. why becomes the error
// of all later calls.
func (m *Machine) Condemn(why error) {
	if m.err == nil {
		m.err = why
	}
}
