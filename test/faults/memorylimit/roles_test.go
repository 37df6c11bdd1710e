package memorylimit

import (
	"fmt"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// grantPermissions adds permissions to one role, which every grant stores again as a whole.
func grantPermissions(clients, times, keyBytes int) func(*session) {
	return func(s *session) {
		_, err := s.RoleAdd(s.ctx, &pb.AuthRoleAddRequest{Name: "role"})
		s.must(err)
		s.start(clients, func(i int, c client) {
			for j := range times {
				_, err := c.RoleGrantPermission(s.ctx, grantRequest(i*times+j, keyBytes))
				s.outcome.record(err)
			}
		})()
	}
}

func grantRequest(number, keyBytes int) *pb.AuthRoleGrantPermissionRequest {
	return &pb.AuthRoleGrantPermissionRequest{Name: "role", Perm: &authpb.Permission{Key: fmt.Appendf(nil, "%0*d", keyBytes, number)}}
}
