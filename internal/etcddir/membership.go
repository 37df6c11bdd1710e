package etcddir

import (
	"cmp"
	"encoding/json"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// membership is the configuration of the last snapshot plus the committed changes after it.
//
// Neither of etcd's sources is sufficient alone. The WAL keeps the changes that etcd rejected. The bucket "members" lags behind the WAL,
// keeps former members after a restore by etcd 3.4, and can miss the promotion of a learner.
type membership struct {
	members map[uint64]apply.Member
	removed map[uint64]bool
	// uncommitted is the index of a change that is not known to be committed, or 0.
	uncommitted uint64
}

// change is a decoded membership change.
type change struct {
	kind raftpb.ConfChangeType
	apply.Member
	IsPromote bool `json:"isPromote"`
}

func readMembership(snapDir env.FS, log *raftLog, db *database, commit uint64) (membership, error) {
	m := membership{members: map[uint64]apply.Member{}, removed: map[uint64]bool{}}
	base, described, err := newestConfiguration(snapDir, log)
	if err != nil {
		return m, err
	}
	inSnapshot := maps.Clone(described)
	changes := make([]change, len(log.changes))
	for i, e := range log.changes {
		if changes[i], err = parseChange(e); err != nil {
			return m, err
		}
		if c := changes[i]; e.Index <= base.Index {
			member := described[c.ID]
			member.Name = cmp.Or(member.Name, c.Name)
			if len(member.PeerURLs) == 0 {
				member.PeerURLs = c.PeerURLs
			}
			described[c.ID] = member
		}
	}
	if !log.onlyRestored() { // otherwise the bucket can still list the members of the snapshot's cluster
		maps.Copy(described, db.members)
	}
	for _, id := range slices.Concat(base.conf.GetVoters(), base.conf.GetLearners()) {
		member := described[id]
		if newer, ok := inSnapshot[id]; ok && db.index < base.Index {
			member.PeerURLs = newer.PeerURLs
		}
		member.ID, member.Learner = id, slices.Contains(base.conf.GetLearners(), id)
		m.members[id] = member
	}
	for i, e := range log.changes {
		switch {
		case e.Index > commit:
			m.uncommitted = e.Index
		case e.Index > base.Index:
			m.apply(changes[i], db, e.Index <= db.index)
		}
	}
	for _, member := range m.list(false) {
		if len(member.PeerURLs) == 0 {
			return m, corrupt("no file has the peer URLs of member %x", member.ID)
		}
	}
	return m, nil
}

// newestConfiguration returns the newest snapshot whose configuration is known, and the members that its file describes.
func newestConfiguration(snapDir env.FS, log *raftLog) (snapshot, map[uint64]apply.Member, error) {
	var base snapshot // without a snapshot, the log starts from an empty configuration
	described := map[uint64]apply.Member{}
	for _, s := range slices.Backward(log.snapshots) {
		file, err := readSnapFile(snapDir, s.Position)
		if err != nil {
			return base, nil, err
		}
		if len(s.conf.GetVoters()) == 0 {
			s.conf = file.GetMetadata().GetConfState()
		}
		if len(s.conf.GetVoters()) > 0 {
			base = s
			maps.Copy(described, v2Members(file.GetData()))
			break
		}
	}
	if missing := log.firstMissing(base.Index); missing != 0 {
		return base, nil, corrupt("the WAL lacks entry %d, and no readable snapshot covers it", missing)
	}
	return base, described, nil
}

func parseChange(e entry) (c change, err error) {
	var cc raftpb.ConfChange
	if e.kind != raftpb.EntryConfChange {
		return c, refuse(ErrVersion, adviceNewer, "entry %d is a joint membership change, which etcd 3.4 to 3.7 never write", e.Index)
	}
	if err = proto.Unmarshal(e.data, &cc); err == nil && cc.GetType() != raftpb.ConfChangeRemoveNode {
		err = json.Unmarshal(cc.GetContext(), &c)
	}
	if err != nil {
		return c, corrupt("entry %d is a malformed membership change: %v", e.Index, err)
	}
	c.kind, c.ID = cc.GetType(), cc.GetNodeId()
	return c, nil
}

// apply makes a committed change unless etcd rejected it. If the database reflects the change, it shows the outcome. Otherwise etcd's
// validation is repeated.
func (m *membership) apply(c change, db *database, reflected bool) {
	member, exists := m.members[c.ID]
	switch {
	case c.kind == raftpb.ConfChangeRemoveNode:
		if exists {
			delete(m.members, c.ID)
			m.removed[c.ID] = true
		}
		return
	case c.kind == raftpb.ConfChangeUpdateNode:
		if !exists || reflected || m.usesURLs(c.Member) {
			return
		}
		member.PeerURLs = c.PeerURLs
	case c.IsPromote:
		if !exists {
			return
		}
		member.Learner = false
	case exists || m.removed[c.ID]:
		return
	default:
		var stored bool
		if member, stored = db.members[c.ID]; !stored {
			if reflected || db.removed[c.ID] || m.usesURLs(c.Member) {
				return
			}
			member = c.Member
		}
		member.Learner = c.kind == raftpb.ConfChangeAddLearnerNode
	}
	m.members[c.ID] = member
}

// usesURLs reports whether another member has one of a member's peer URLs.
func (m *membership) usesURLs(member apply.Member) bool {
	for id, other := range m.members {
		if id != member.ID && slices.ContainsFunc(other.PeerURLs, func(url string) bool { return slices.Contains(member.PeerURLs, url) }) {
			return true
		}
	}
	return false
}

// list returns the learners or the voters, sorted by ID.
func (m *membership) list(learners bool) (list []apply.Member) {
	for _, id := range slices.Sorted(maps.Keys(m.members)) {
		if m.members[id].Learner == learners {
			list = append(list, m.members[id])
		}
	}
	return list
}

// CheckMembership refuses a member that is not a voter, and a cluster that has a learner or an uncommitted membership change.
func (d *Dir) CheckMembership() error {
	m, self := &d.members, d.summary.MemberID
	_, isMember := m.members[self]
	switch learners := m.list(true); {
	case d.log == nil:
		return refuse(ErrMembership,
			"Set --wal-dir if etcd's WAL is elsewhere. To start a new cluster from the database alone, use --force-new-cluster.",
			"there is a database but no WAL")
	case m.removed[self] || !isMember && d.db.removed[self]:
		return refuse(ErrMembership,
			"Take over the remaining members. To use this machine again, move its data directory away and add it as a new member.",
			"member %x was removed from its cluster", self)
	case m.uncommitted != 0:
		return refuse(ErrMembership, "Start etcd on all members, check `etcdctl member list`, "+adviceDrain,
			"the membership change in entry %d is not known to be committed", m.uncommitted)
	case len(learners) > 0:
		return refuse(ErrMembership,
			"Start etcd, promote or remove the learner with `etcdctl member promote` or `etcdctl member remove`, "+adviceDrain,
			"member %x is a learner", learners[0].ID)
	case !isMember:
		return refuse(ErrMembership, "Start etcd on all members, wait until this member has caught up, "+adviceDrain,
			"member %x has not finished joining its cluster", self)
	}
	return nil
}
