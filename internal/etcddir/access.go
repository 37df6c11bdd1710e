package etcddir

import (
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"math"

	"go.etcd.io/etcd/api/v3/authpb"
	"google.golang.org/protobuf/proto"
)

// accessHash is Content.Access. It omits the password hashes, because each member of etcd 3.4 chooses its own salt, and the auth revision,
// which etcd 3.4 raises again when it replays an entry. It hashes only the name of a malformed record, which the conversion refuses.
func (db *database) accessHash() uint64 {
	h := sha256.New()
	fmt.Fprintln(h, db.authEnabled)
	for _, row := range db.users {
		var user authpb.User
		_ = proto.Unmarshal(row[1], &user)
		fmt.Fprintf(h, "user %q %q %t\n", row[0], user.GetRoles(), user.GetOptions().GetNoPassword())
	}
	for _, row := range db.roles {
		var role authpb.Role
		_ = proto.Unmarshal(row[1], &role)
		fmt.Fprintf(h, "role %q\n", row[0])
		for _, p := range role.GetKeyPermission() {
			fmt.Fprintf(h, "%d %q %q\n", p.GetPermType(), p.GetKey(), p.GetRangeEnd())
		}
	}
	return max(1, binary.BigEndian.Uint64(h.Sum(nil)))
}

var errChangesAuth = errors.New("the entry changes authentication")

// KeepsAccessAfter reports whether the log shows that no entry after an index changes users, roles or whether authentication is enabled.
// It reports false if the log does not reach back that far, or cannot be read.
func (d *Dir) KeepsAccessAfter(index uint64) bool {
	if d.log == nil || d.log.firstMissing(index) != 0 {
		return false
	}
	return d.log.each(index+1, math.MaxUint64, func(e entry) error {
		r, err := parseRequest(e)
		if r != nil && changesAuth(r) {
			return errChangesAuth
		}
		return err
	}) == nil
}
