package apply

import (
	"cmp"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"go.etcd.io/bbolt"
	"go.etcd.io/etcd/api/v3/membershippb"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// Member is one process of the cluster. The JSON form is etcd's, in the bucket members and elsewhere.
type Member struct {
	ID         uint64   `json:"id"`
	PeerURLs   []string `json:"peerURLs"`
	Learner    bool     `json:"isLearner,omitempty"`
	Name       string   `json:"name,omitempty"`
	ClientURLs []string `json:"clientURLs,omitempty"`
}

// ErrMalformedMembers means that bytes are not an encoded list of members.
var ErrMalformedMembers = errors.New("malformed member list")

// EncodeMembers returns a list of members as bytes, the same whatever the order they are given in.
func EncodeMembers(members []Member) []byte {
	return mustJSON(byID(members))
}

// DecodeMembers is the inverse of [EncodeMembers]. The list is in order of ids.
func DecodeMembers(data []byte) ([]Member, error) {
	var members []Member
	if err := json.Unmarshal(data, &members); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformedMembers, err)
	}
	members = byID(members)
	for i := range members {
		if members[i].ID == 0 || i > 0 && members[i].ID == members[i-1].ID {
			return nil, fmt.Errorf("member id %x: %w", members[i].ID, ErrMalformedMembers)
		}
	}
	return members, nil
}

// setAttributes changes what a member says about itself: its name and where clients find it.
func (m *Machine) setAttributes(req *membershippb.ClusterMemberAttrSetRequest) (Response, error) {
	i, ok := m.members.find(req.GetMember_ID())
	if !ok {
		return Response{}, ErrMemberNotFound
	}
	members := slices.Clone(m.members.get()) // views hold the old list
	members[i].Name = req.GetMemberAttributes().GetName()
	members[i].ClientURLs = slices.Clone(req.GetMemberAttributes().GetClientUrls())
	m.members.set(members)
	m.history.member(&members[i])
	return Response{Revision: m.kv.Revision()}, nil
}

// UpdateRequest returns the command that changes the URLs at which others reach a member.
func UpdateRequest(member uint64, peerURLs []string) []byte {
	return appendStrings(binary.LittleEndian.AppendUint64([]byte{ownRequest, kindUpdate}, member), peerURLs)
}

func (m *Machine) update(fields []byte) (Response, error) {
	m.kind = KindMember
	r := fieldReader{rest: fields}
	member, urls, by := r.fixed64(), r.strings(), r.header()
	if !r.ended() || by != nil && m.roster.get().Level < levelUsers {
		return Response{}, ErrMalformedRequest
	}
	if err := judge(m.auth.get().State, by, &demand{Needs: forRoot}); err != nil {
		return Response{}, err
	}
	i, ok := m.members.find(member)
	if !ok {
		return Response{}, ErrMemberNotFound
	}
	if err := admitsURLs(m.members.get(), member, urls); err != nil {
		return Response{}, err
	}
	members := slices.Clone(m.members.get())
	members[i].PeerURLs = urls
	m.members.set(members)
	m.history.member(&members[i])
	return Response{Revision: m.kv.Revision()}, nil
}

func byID(members []Member) []Member {
	members = slices.Clone(members)
	slices.SortStableFunc(members, func(a, b Member) int { return cmp.Compare(a.ID, b.ID) })
	return members
}

// memberPart lists the members, in order of ids.
type memberPart struct{ value[[]Member] }

func (p *memberPart) find(id uint64) (int, bool) { return findMember(p.get(), id) }

func findMember(members []Member, id uint64) (int, bool) {
	return slices.BinarySearchFunc(members, id, func(m Member, id uint64) int { return cmp.Compare(m.ID, id) })
}

func (p *memberPart) reset(members []Member) { p.set(members) }

func (p *memberPart) show(v *View) { v.Members = p.get() }

func (p *memberPart) sum() uint32 { return checksum(EncodeMembers(p.get())) }

func (p *memberPart) save(b *backend.Batch) {
	stored, changed := p.take()
	if !changed {
		return
	}
	for i := range stored {
		if _, ok := p.find(stored[i].ID); !ok {
			b.Delete(backend.Members, stored[i].key())
		}
	}
	for _, m := range p.get() {
		b.Put(backend.Members, m.key(), m.encode())
	}
}

func (p *memberPart) load(tx *bbolt.Tx, sum uint32) error {
	bucket, err := bucketOf(tx, backend.Members)
	if err != nil {
		return err
	}
	var members []Member
	err = bucket.ForEach(func(k, v []byte) error {
		var m Member
		if err := json.Unmarshal(v, &m); err != nil || string(k) != string(m.key()) {
			return fmt.Errorf("read member %q: %w", k, backend.ErrDamaged)
		}
		members = append(members, m)
		return nil
	})
	if err != nil {
		return err
	}
	p.loaded(byID(members)) // the bucket's keys are hex without leading zeros: another order
	if p.sum() != sum {
		return fmt.Errorf("read %d members: %w", len(members), backend.ErrDamaged)
	}
	return nil
}

func (h *history) member(m *Member) {
	h.buf = append(h.buf[:0], tagMember)
	h.write()
	h.bytes(m.encode())
}

// key is the member's key in the bucket members.
func (m *Member) key() []byte { return strconv.AppendUint(nil, m.ID, 16) }

func (m *Member) encode() []byte { return mustJSON(m) }

// mustJSON encodes values whose types always have a JSON form.
func mustJSON(v any) []byte {
	b, err := json.Marshal(v)
	if err != nil {
		panic(fmt.Sprintf("encode %T: %v", v, err))
	}
	return b
}
