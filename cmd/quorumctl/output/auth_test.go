package output

import (
	"bufio"
	"errors"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"
)

func TestNamesOfUsersAndRolesStayText(t *testing.T) {
	const name = "e\x1b[31m\nx"
	var text strings.Builder
	out := bufio.NewWriter(&text)
	s := simple{Config{Out: out}}
	err := errors.Join(
		s.UserList(&clientv3.AuthUserListResponse{Users: []string{name}}),
		s.User(name, &clientv3.AuthUserGetResponse{Roles: []string{name}}),
		s.Role(name, &clientv3.AuthRoleGetResponse{}),
		s.AuthChanged(AuthChange{Text: "User " + name + " created"}),
		out.Flush())
	if got := text.String(); err != nil || strings.Count(got, `e\x1b[31m\nx`) != 5 {
		t.Errorf("%v: %q", err, got)
	}
}
