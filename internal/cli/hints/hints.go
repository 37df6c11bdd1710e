// Package hints has what programs and pages tell an operator to do, where several of them say the same.
package hints

import pb "go.etcd.io/etcd/api/v3/etcdserverpb"

// Majority is for a cluster without a leader.
const Majority = "a majority of the members must be up and connected to each other, and agree on a leader"

// Alarm is for an alarm that is raised.
func Alarm(t pb.AlarmType) string {
	switch t {
	case pb.AlarmType_CORRUPT:
		return "a member's data differs from that of the other members; compare them with `quorumctl endpoint hashkv --cluster`"
	case pb.AlarmType_NOSPACE:
		return "a member is out of space; `quorumctl alarm list` shows which one: free disk space there, or delete keys and compact"
	}
	return "the member serves reads but reports a problem; check its server log"
}
