package skewed

import (
	"fmt"
	"math"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"
)

// longestName is bbolt's limit for a key.
const longestName = 32_768

// grants adds many permissions to the roles of a new user.
func (s *source) grants(scale Scale) burst {
	user, roles, keys := s.name(longestName), make([]string, pick(s, 1, 1, 10)), keySet{s.name(longestKey), alwaysNew}
	b := burst{shape: fmt.Sprintf("permissions for %v to %d roles", keys, len(roles))}
	b.setup = append(b.setup, &pb.AuthUserAddRequest{Name: user, Options: &authpb.UserAddOptions{NoPassword: true}})
	for i := range roles {
		roles[i] = s.name(longestName)
		b.setup = append(b.setup, &pb.AuthRoleAddRequest{Name: roles[i]}, &pb.AuthUserGrantRoleRequest{User: user, Role: roles[i]})
	}
	// Each grant stores its whole role again, so the bytes grow with the square of the count.
	const overhead = 16 // bytes of a permission beside the prefixes of its keys
	size := 2*len(keys.prefix) + overhead
	b.count = min(scale.count(size, size), int(math.Sqrt(2*float64(scale.Bytes)*float64(len(roles))/float64(size))))
	b.request = func(i int) proto.Message {
		permission := &authpb.Permission{Key: keys.key(i), RangeEnd: append(keys.key(i), '/'), PermType: authpb.Permission_Type(i % 3)}
		return &pb.AuthRoleGrantPermissionRequest{Name: roles[i%len(roles)], Perm: permission}
	}
	return b
}
