package raftnode

import (
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/invariant"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// diskAlarms keeps the NOSPACE alarm of each member raised for as long as that member is low on space and the cluster needs it.
//
// The leader owns these alarms. An alarm stops all puts, so clearing it must not depend on the member concerned, which may be down or unable
// to store the entry that raised it. An alarm whose ID belongs to no member was raised by an operator, and stays.
type diskAlarms struct {
	*replica
	host interface {
		Propose(*Proposal)
		Cancel(*Proposal)
	}
	live   *liveness
	quorum *spaceQuorum

	proposal *Proposal // the change in flight, or nil
}

// tick proposes the next change that is due.
func (d *diskAlarms) tick() {
	knowsAlarms := d.core.Running() && d.view != nil && d.applied >= d.caughtUp
	if !knowsAlarms || d.newLeader() || d.proposal != nil { // a new leader may have inherited a removal
		return
	}
	for _, m := range d.view.Members {
		alarm := noSpaceAlarm(m.ID)
		if wanted, known := d.wanted(m.ID); known && wanted != d.view.HasAlarm(alarm) {
			d.propose(alarm, wanted)
			return
		}
	}
}

// withdraw cancels a change that is not in the Raft log yet, when the members or the leader change. A removal deletes the member's alarm,
// so an alarm that followed the removal into the log would stay.
func (d *diskAlarms) withdraw() {
	if p := d.proposal; p != nil {
		d.proposal = nil
		d.host.Cancel(p)
	}
}

// wanted reports whether a member's alarm should be raised. known is false if this node does not own the alarm, or lacks evidence.
func (d *diskAlarms) wanted(id uint64) (wanted, known bool) {
	if !d.leads() {
		return false, false
	}
	if id == d.self.Member {
		return d.quorum.stopsWrites(), true
	}
	responds, low := d.live.Responds(id), d.live.LowOnSpace(id)
	switch {
	case responds && !low:
		return false, d.live.Condition(id) != nil // a member that has just started reports no condition
	case responds && !d.quorum.dispensable(id):
		return true, true
	case d.live.LongUnheard(id) && !d.quorum.stopsWrites():
		// The member may have space again. Its alarm would keep puts from waiting, and so hide a stall from the watchdog.
		return false, true
	}
	return false, d.quorum.provenDispensable(id)
}

func (d *diskAlarms) propose(a apply.Alarm, raise bool) {
	action := pb.AlarmRequest_DEACTIVATE
	if raise {
		action = pb.AlarmRequest_ACTIVATE
	}
	request, err := proto.Marshal(&pb.InternalRaftRequest{
		Header: apply.ByMember(),
		Alarm:  &pb.AlarmRequest{Action: action, MemberID: a.Member, Alarm: a.Type},
	})
	invariant.Check(err == nil, "encode an alarm: %v", err)
	d.logger.Info("updating the NOSPACE alarm of a member", "member", d.nameOf(a.Member), "member-id", hex(a.Member), "raised", raise)
	d.proposal = &Proposal{Request: request, Done: func(_ apply.Response, err error) {
		withdrawn := d.proposal == nil
		d.proposal = nil
		if err != nil && !withdrawn && !d.stopped {
			d.logger.Warn("failed to update an alarm; will retry", "action", action, "error", err)
		}
	}}
	d.host.Propose(d.proposal)
}

func noSpaceAlarm(member uint64) apply.Alarm {
	return apply.Alarm{Member: member, Type: pb.AlarmType_NOSPACE}
}
