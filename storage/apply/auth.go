package apply

import (
	"encoding/binary"
	"fmt"

	"go.etcd.io/bbolt"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// levelUsers is the level from which on there may be users.
const levelUsers = 2

// changesUsers reports whether a command is about a user or a role.
func changesUsers(r *pb.InternalRaftRequest) bool {
	return r.AuthUserAdd != nil || r.AuthUserDelete != nil || r.AuthUserChangePassword != nil || r.AuthUserGrantRole != nil ||
		r.AuthUserRevokeRole != nil || r.AuthRoleAdd != nil || r.AuthRoleDelete != nil || r.AuthRoleGrantPermission != nil ||
		r.AuthRoleRevokePermission != nil
}

// changeUsers carries out a command about users, roles, or whether they count.
func (m *Machine) changeUsers(r *pb.InternalRaftRequest) (Response, error) {
	if m.roster.get().Level < levelUsers {
		return Response{}, ErrUnknownCommand // as for earlier builds
	}
	c, err := changeOf(m.auth.get().State, r)
	if err != nil {
		return Response{}, err
	}
	if len(c.Rows) > 0 {
		m.auth.change(c)
		m.history.users(c)
	}
	return Response{Revision: m.kv.Revision()}, nil
}

func changeOf(s *auth.State, r *pb.InternalRaftRequest) (auth.Change, error) {
	switch {
	case r.AuthEnable != nil:
		return s.Enable()
	case r.AuthDisable != nil:
		return s.Disable(), nil
	case r.AuthUserAdd != nil:
		return s.UserAdd(r.AuthUserAdd)
	case r.AuthUserDelete != nil:
		return s.UserDelete(r.AuthUserDelete)
	case r.AuthUserChangePassword != nil:
		return s.UserChangePassword(r.AuthUserChangePassword)
	case r.AuthUserGrantRole != nil:
		return s.UserGrantRole(r.AuthUserGrantRole)
	case r.AuthUserRevokeRole != nil:
		return s.UserRevokeRole(r.AuthUserRevokeRole)
	case r.AuthRoleAdd != nil:
		return s.RoleAdd(r.AuthRoleAdd)
	case r.AuthRoleDelete != nil:
		return s.RoleDelete(r.AuthRoleDelete)
	case r.AuthRoleGrantPermission != nil:
		return s.RoleGrantPermission(r.AuthRoleGrantPermission)
	case r.AuthRoleRevokePermission != nil:
		return s.RoleRevokePermission(r.AuthRoleRevokePermission)
	}
	return auth.Change{}, ErrUnknownCommand
}

// AdoptUsers gives an adopted state users and roles. The rows of c are all that there are.
func (m *Machine) AdoptUsers(c auth.Change) {
	if len(c.Rows) > 0 {
		m.auth.change(c)
		m.publish()
	}
}

// authState is what the state knows of who may do what. It never changes.
type authState struct {
	*auth.State
	// keys is in order of members. Those of one member are in the order in which they came.
	keys []tokenKey
}

// authPart has the users and roles, and the keys with which members sign tokens. The state file has nothing of it as long as there is
// nothing.
type authPart struct {
	value[*authState]
	// rows are those of users and roles that the file lacks; taken are in the batch of the last save.
	rows, taken authRows
}

// change takes the place of the users and roles.
func (p *authPart) change(c auth.Change) {
	p.set(&authState{c.State, p.get().keys})
	p.rows.add(c.Rows)
}

// reset keeps users and roles, which belong to the keys. Nobody has a token of the new members.
func (p *authPart) reset([]Member) {
	users := auth.New()
	if p.now != nil {
		users = p.get().State
	}
	p.set(&authState{State: users})
}

func (p *authPart) show(v *View) { v.Auth, v.tokenKeys = p.get().State, p.get().keys }

// sum is 0 as long as there is nothing: the version of quorumState depends on it.
func (p *authPart) sum() uint32 {
	a := p.get()
	if a.empty() {
		return 0
	}
	return max(1, checksum(a.encode()))
}

func (p *authPart) save(b *backend.Batch) {
	p.taken, p.rows = p.rows, authRows{}
	for _, r := range p.taken.all() {
		if r.Value == nil {
			b.Delete(r.Bucket, r.Key)
		} else {
			b.Put(r.Bucket, r.Key, r.Value)
		}
	}
	switch stored, changed := p.take(); {
	case !changed:
	case !p.get().empty():
		b.Put(backend.Meta, keyAuthState, p.get().encode())
	case stored != nil && !stored.empty():
		b.Delete(backend.Meta, keyAuthState)
	}
}

func (p *authPart) saved() {
	p.taken = authRows{}
	p.value.saved()
}

func (p *authPart) notSaved() {
	p.taken.add(p.rows.all())
	p.rows, p.taken = p.taken, authRows{}
	p.value.notSaved()
}

func (p *authPart) load(tx *bbolt.Tx, sum uint32) error {
	if sum == 0 {
		p.loaded(&authState{State: auth.New()})
		return nil
	}
	summary, keys, err := decodeAuthState(tx.Bucket(backend.Meta).Get(keyAuthState))
	if err != nil {
		return err
	}
	users, err := auth.Load(tx, summary)
	if err != nil {
		return err
	}
	p.loaded(&authState{users, keys})
	if p.sum() != sum {
		return fmt.Errorf("read %s: %w", keyAuthState, backend.ErrDamaged)
	}
	return nil
}

var keyAuthState = []byte("authState")

const authStateVersion = 1

func (a *authState) empty() bool { return a.IsNew() && len(a.keys) == 0 }

// encode returns the record of what the rows of users and roles cannot say.
func (a *authState) encode() []byte {
	s := a.Summary()
	b := []byte{authStateVersion}
	for _, v := range [...]uint32{s.Users, s.Roles, s.Auth} {
		b = binary.LittleEndian.AppendUint32(b, v)
	}
	b = binary.LittleEndian.AppendUint64(b, s.Disabled)
	for i := range a.keys {
		b = a.keys[i].appendTo(b)
	}
	return b
}

func decodeAuthState(b []byte) (s auth.Summary, keys []tokenKey, err error) {
	f := fieldReader{rest: b}
	version := f.byte()
	s = auth.Summary{Users: f.fixed32(), Roles: f.fixed32(), Auth: f.fixed32(), Disabled: f.fixed64()}
	for len(f.rest) > 0 {
		keys = append(keys, tokenKey{f.fixed64(), f.publicKey()})
	}
	if f.short || version != authStateVersion {
		return s, nil, fmt.Errorf("read %s, %d bytes: %w", keyAuthState, len(b), backend.ErrDamaged)
	}
	return s, keys, nil
}

func (h *history) users(c auth.Change) {
	h.buf = append(h.buf[:0], tagUsers)
	h.u64(uint64(len(c.Rows)))
	h.write()
	for _, r := range c.Rows {
		h.bytes(r.Bucket)
		h.bytes(r.Key)
		h.bytes(r.Value) // empty only if there is nothing any more
	}
}
