package cluster

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// memberArg is an argument that is a member's hexadecimal ID or its name.
type memberArg struct {
	text string
	// badID is the format of etcdctl's message for an argument that is no ID. It is used if no member has that name either.
	badID string
	// lookup has the options for reading the member list.
	lookup []clientv3.OpOption
}

// change sends a request that changes the member, and explains its failure. An argument such as db1 can be an ID and a name: the ID takes
// precedence.
func (a memberArg) change(ctx context.Context, s *connection.Session, request func(id uint64) error) *exit.Error {
	id, notHex := strconv.ParseUint(a.text, 16, 64)
	var unknownID error
	if notHex == nil {
		unknownID = request(id)
		if !errors.Is(unknownID, rpctypes.ErrMemberNotFound) && !errors.Is(unknownID, rpctypes.ErrBadLeaderTransferee) {
			return explainWrite(s, unknownID)
		}
	}
	named, err := membersNamed(ctx, s, a.text, a.lookup...)
	switch {
	case len(named) == 1:
		return explainWrite(s, request(named[0]))
	case len(named) > 1:
		return exit.Errorf(exit.BadArgs, "%d members are named %q", len(named), a.text).
			Hint("use one of their IDs: %s", strings.Trim(fmt.Sprintf("%x", named), "[]"))
	case unknownID != nil:
		return s.ExplainWrite(unknownID)
	case err != nil:
		return s.Explain(err).Because("failed to look up the member named %q: %w", a.text, err)
	}
	return exit.Errorf(exit.BadArgs, a.badID, notHex).
		Hint("no member is named %q; `quorumctl member list` shows the IDs and names. A member that has never started has no name", a.text)
}

func explainWrite(s *connection.Session, err error) *exit.Error {
	if err == nil {
		return nil
	}
	return s.ExplainWrite(err)
}

// membersNamed reads the member list linearizably by default: in a stale list, the name may belong to a member that was replaced since.
func membersNamed(ctx context.Context, s *connection.Session, name string, opts ...clientv3.OpOption) (ids []uint64, err error) {
	if name == "" { // would match the members that have never started
		return nil, nil
	}
	r, err := s.MemberList(ctx, opts...)
	if err != nil {
		return nil, err
	}
	for _, m := range r.Members {
		if m.GetName() == name {
			ids = append(ids, m.GetID())
		}
	}
	return ids, nil
}
