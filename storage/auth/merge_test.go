package auth

import (
	"fmt"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

func roleKey(i int) string { return fmt.Sprintf("%03d", i) }

// withRoles returns the requests that give ann n roles. Role i may read from roleKey(i) up to roleKey(i+1).
func withRoles(n int) []proto.Message {
	requests := enabled(addUser("ann", ""))
	for i := range n {
		role := roleKey(i)
		requests = append(requests, addRole(role), grant(role, authpb.Permission_READ, role, roleKey(i+1)), grantRole("ann", role))
	}
	return requests
}

// A decision for a user with hundreds of roles does not collect their ranges again.
func TestManyRolesAllocateNothing(t *testing.T) {
	s := after(t, withRoles(300)...)
	needs := Needs{Read: []Range{{[]byte("100"), []byte("200")}}}
	if n := testing.AllocsPerRun(10, func() {
		if !s.Allows("ann", needs) {
			t.Error("refused")
		}
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// The cost of a grant does not depend on the other roles of the users who have its role.
func TestGrantDoesNotMergeOtherRoles(t *testing.T) {
	const permissions = 500
	requests := withRoles(rolesAtHand + 1)
	for i := range permissions {
		requests = append(requests, grant(roleKey(0), authpb.Permission_WRITE, fmt.Sprint("key", i), ""))
	}
	s := after(t, requests...)
	if n := testing.AllocsPerRun(10, func() {
		if _, err := do(s, grant(roleKey(1), authpb.Permission_READ, "new", "")); err != nil {
			t.Error(err)
		}
	}); n > permissions/5 {
		t.Errorf("%v allocations", n)
	}
}

// Merged ranges follow each kind of change, are rebuilt by Load, and never change in an earlier state.
func TestMergedRolesFollowChanges(t *testing.T) {
	const roles = rolesAtHand + 3
	s, f := New(), newFile(t)
	change := func(request proto.Message) {
		t.Helper()
		c, err := do(s, request)
		if err != nil {
			t.Fatal(err)
		}
		f.write(c.Rows...)
		s = c.State
	}
	for _, request := range withRoles(roles) {
		change(request)
	}
	all := Needs{Read: []Range{{[]byte(roleKey(0)), []byte(roleKey(roles))}}}
	key := func(i int) []Range { return []Range{{Key: []byte(roleKey(i))}} }
	for _, step := range []struct {
		request proto.Message
		needs   Needs
		want    bool // after the request, and the opposite before
	}{
		{revoke("001", "001", "002"), all, false},
		{grant("005", authpb.Permission_READ, "001", "002"), all, true},
		{grant("005", authpb.Permission_WRITE, "001", ""), Needs{Write: key(1)}, true},
		{revokeRole("ann", "002"), Needs{Read: key(2)}, false},
		{&pb.AuthRoleDeleteRequest{Role: "003"}, Needs{Read: key(3)}, false},
		{revokeRole("ann", "004"), Needs{Read: key(4)}, false}, // few enough to be looked at one by one
		{revoke("006", "006", "007"), Needs{Read: key(6)}, false},
		{grantRole("ann", "002"), Needs{Read: key(2)}, true},
	} {
		before := s
		change(step.request)
		loaded, err := f.load(s.Summary())
		if err != nil {
			t.Fatal(err)
		}
		got := [3]bool{before.Allows("ann", step.needs), s.Allows("ann", step.needs), loaded.Allows("ann", step.needs)}
		if want := [3]bool{!step.want, step.want, step.want}; got != want {
			t.Errorf("%T %v: allowed before, after and when loaded: %v, want %v", step.request, step.request, got, want)
		}
		if merged := loaded.User("ann").merged != nil; merged != (len(s.User("ann").Roles) > rolesAtHand) {
			t.Errorf("%v: merged after Load: %t", step.request, merged)
		}
	}
}
