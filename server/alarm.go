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
		return m.listAlarms(ctx, r)
	}
	resp, err := m.propose(ctx, &pb.InternalRaftRequest{Alarm: r}, nil)
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	resp.Alarm.Header = m.header.Fill(resp.Alarm.Header)
	return resp.Alarm, nil
}

// listAlarms commits an entry that changes nothing, as etcd does, because that is how `endpoint health` finds out whether writes work.
// A cluster that is out of space may not be able to commit, and its operator needs the list most, so it responds without the entry.
func (m *maintenanceServer) listAlarms(ctx context.Context, r *pb.AlarmRequest) (*pb.AlarmResponse, error) {
	v, err := m.view(ctx, false)
	if err == nil && len(v.AlarmsOf(pb.AlarmType_NOSPACE)) == 0 {
		_, err = m.propose(ctx, &pb.InternalRaftRequest{Alarm: r}, nil)
	}
	if err != nil {
		return nil, rpc.ToStatus(err)
	}
	alarms := v.AlarmsOf(r.Alarm)
	if r.Alarm == pb.AlarmType_NONE || r.Alarm == pb.AlarmType_NOSPACE {
		alarms = m.health.WithQuotaAlarm(alarms)
	}
	return &pb.AlarmResponse{Header: m.header.Fill(&pb.ResponseHeader{Revision: v.KV.Revision()}), Alarms: apply.AlarmMembers(alarms)}, nil
}
