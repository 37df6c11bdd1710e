package audit

import (
	"errors"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	healthpb "google.golang.org/grpc/health/grpc_health_v1"

	"github.com/quorumkv/quorumkv/internal/wire/compressionrpc"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/server/drillpb"
	"github.com/quorumkv/quorumkv/server/v3electionpb"
	"github.com/quorumkv/quorumkv/server/v3lockpb"
)

// kind says how much a call changes.
type kind int

const (
	read   kind = iota
	write       // of keys, leases, or the state of the cluster
	change      // of users, roles, members or the data format
)

var leastKinds = map[Events]kind{Changes: change, Writes: write, All: read}

// kinds has each method. What is not there, as the path of an HTTP request, reads.
var kinds = map[string]kind{
	pb.KV_Range_FullMethodName:       read,
	pb.KV_RangeStream_FullMethodName: read,
	pb.KV_Put_FullMethodName:         write,
	pb.KV_DeleteRange_FullMethodName: write,
	pb.KV_Txn_FullMethodName:         write,
	pb.KV_Compact_FullMethodName:     write,

	pb.Watch_Watch_FullMethodName: read,

	pb.Lease_LeaseGrant_FullMethodName:      write,
	pb.Lease_LeaseRevoke_FullMethodName:     write,
	pb.Lease_LeaseKeepAlive_FullMethodName:  read, // each client of a lease renews it all the time
	pb.Lease_LeaseTimeToLive_FullMethodName: read,
	pb.Lease_LeaseLeases_FullMethodName:     read,

	v3lockpb.Lock_Lock_FullMethodName:   write,
	v3lockpb.Lock_Unlock_FullMethodName: write,

	v3electionpb.Election_Campaign_FullMethodName: write,
	v3electionpb.Election_Proclaim_FullMethodName: write,
	v3electionpb.Election_Leader_FullMethodName:   read,
	v3electionpb.Election_Observe_FullMethodName:  read,
	v3electionpb.Election_Resign_FullMethodName:   write,

	pb.Cluster_MemberAdd_FullMethodName:     change,
	pb.Cluster_MemberRemove_FullMethodName:  change,
	pb.Cluster_MemberUpdate_FullMethodName:  change,
	pb.Cluster_MemberPromote_FullMethodName: change,
	pb.Cluster_MemberList_FullMethodName:    read,

	pb.Maintenance_Alarm_FullMethodName:      write, // or a question, which looks the same from here
	pb.Maintenance_Status_FullMethodName:     read,
	pb.Maintenance_Defragment_FullMethodName: write,
	pb.Maintenance_Hash_FullMethodName:       read,
	pb.Maintenance_HashKV_FullMethodName:     read,
	pb.Maintenance_Snapshot_FullMethodName:   read,
	pb.Maintenance_MoveLeader_FullMethodName: write,
	pb.Maintenance_Downgrade_FullMethodName:  write,

	pb.Auth_AuthEnable_FullMethodName:           change,
	pb.Auth_AuthDisable_FullMethodName:          change,
	pb.Auth_AuthStatus_FullMethodName:           read,
	pb.Auth_Authenticate_FullMethodName:         read, // etcd's Go client logs in for each stream
	pb.Auth_UserAdd_FullMethodName:              change,
	pb.Auth_UserGet_FullMethodName:              read,
	pb.Auth_UserList_FullMethodName:             read,
	pb.Auth_UserDelete_FullMethodName:           change,
	pb.Auth_UserChangePassword_FullMethodName:   change,
	pb.Auth_UserGrantRole_FullMethodName:        change,
	pb.Auth_UserRevokeRole_FullMethodName:       change,
	pb.Auth_RoleAdd_FullMethodName:              change,
	pb.Auth_RoleGet_FullMethodName:              read,
	pb.Auth_RoleList_FullMethodName:             read,
	pb.Auth_RoleDelete_FullMethodName:           change,
	pb.Auth_RoleGrantPermission_FullMethodName:  change,
	pb.Auth_RoleRevokePermission_FullMethodName: change,

	compressionrpc.StatusMethod: read,
	compressionrpc.EnableMethod: change,

	diagrpc.UsageMethod:    read,
	diagrpc.DiagnoseMethod: read,

	drillpb.Drill_SetFaults_FullMethodName:       write,
	drillpb.Drill_GetFaults_FullMethodName:       read,
	drillpb.Drill_GetComingChange_FullMethodName: read,

	healthpb.Health_Check_FullMethodName: read,
	healthpb.Health_List_FullMethodName:  read,
	healthpb.Health_Watch_FullMethodName: read,
}

// isRefusal says whether somebody was not let in, or may not do what was asked. etcd answers some of them with the code of a malformed
// request.
func isRefusal(err error) bool {
	if err == nil {
		return false
	}
	code := status.Code(err)
	known := rpctypes.Error(err)
	return code == codes.PermissionDenied || code == codes.Unauthenticated ||
		errors.Is(known, rpctypes.ErrUserEmpty) || errors.Is(known, rpctypes.ErrAuthFailed)
}

// ResultText is the text of an error of etcd, which is constant, or the name of a code: any other text may repeat what a client sent.
func ResultText(err error) string {
	if err == nil {
		return "ok"
	}
	var known rpctypes.EtcdError
	if errors.As(rpctypes.Error(err), &known) {
		return known.Error()
	}
	if code := status.Code(err); code != codes.Unknown {
		return code.String()
	}
	return status.FromContextError(err).Code().String()
}
