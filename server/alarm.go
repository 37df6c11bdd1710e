package server

import (
	"context"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/server/internal/rpc"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Alarm lists, raises and clears alarms. What is wrong with a member's disk the members say themselves, and take back; by
// hand one may be cleared that nobody takes back, or writes be stopped, with an alarm that is no member's.
func (m *maintenanceServer) Alarm(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	if r.Action == pb.AlarmRequest_GET {
		// etcd sends this request through the Raft log, so it is how `endpoint health` finds out whether writes work.
		if err := m.gate.Condition().Stuck; err != nil {
			return nil, err
		}
		v, err := m.view(ctx, false)
		if err != nil {
			return nil, rpc.ToStatus(err)
		}
		alarms := v.AlarmsOf(r.Alarm)
		if r.Alarm == pb.AlarmType_NONE || r.Alarm == pb.AlarmType_NOSPACE {
			alarms = m.health.WithQuotaAlarm(alarms)
		}
		return &pb.AlarmResponse{
			Header: m.header.Fill(&pb.ResponseHeader{Revision: v.KV.Revision()}),
			Alarms: apply.AlarmMembers(alarms),
		}, nil
	}
	resp, err := m.propose(ctx, &pb.InternalRaftRequest{Alarm: r}, nil)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	resp.Alarm.Header = m.header.Fill(resp.Alarm.Header)
	return resp.Alarm, nil
}
