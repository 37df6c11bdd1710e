package availability

import (
	"time"

	"github.com/quorumkv/quorumkv/test/hosts"
)

const defaultDuration = 20 * time.Second

type scenario struct {
	name       string
	inject     fault
	duration   time.Duration // 0: defaultDuration
	minMembers int
	mtu        int           // 0: hosts.EthernetMTU
	roundTrip  time.Duration // between members, from their start
	stable     bool          // QuorumKV must keep its leader
	noDoctor   bool          // there is no lasting state to diagnose
}

func (sc scenario) String() string { return sc.name }

var scenarios = []scenario{
	{name: "none", inject: noFault, duration: 10 * time.Second},
	{name: "repeated-kills", inject: killRepeatedly, noDoctor: true},
	{name: "repeated-kills-50ms", inject: killRepeatedly, noDoctor: true, roundTrip: 50 * time.Millisecond},
	{name: "kill-leader", inject: func(s *system) { s.members[leader].Kill() }, duration: 8 * time.Second},
	{name: "kill-container", inject: killContainer, duration: 8 * time.Second},
	{name: "term-leader", inject: func(s *system) { s.members[leader].Stop() }, duration: 8 * time.Second},
	{name: "rolling-restart", inject: rollingRestart, duration: 10 * time.Second},
	{name: "restart-all", inject: restartAll, duration: 10 * time.Second},
	{name: "new-address", inject: newAddress, duration: 15 * time.Second},
	{name: "vanish-leader", inject: vanish},
	{name: "stop-leader", inject: func(s *system) { s.members[leader].Pause() }},

	{name: "isolate-follower", inject: peerLinks(follower, cut)},
	{name: "isolate-leader", inject: peerLinks(leader, cut)},
	{name: "broken-link", inject: func(s *system) { s.connect(leader, follower, cut) }},
	{name: "one-way-leader", inject: inboundLinks(leader, cut)},
	{name: "port-follower", inject: inboundLinks(follower, hosts.Link{Drop: hosts.ToPort(2380)})},
	{name: "port-leader", inject: inboundLinks(leader, hosts.Link{Drop: hosts.ToPort(2380)})},
	{name: "star", inject: star, minMembers: 5},
	{name: "star-stale-hub", inject: starWithStaleHub, minMembers: 5},
	{name: "flap-leader", inject: flap, duration: 24 * time.Second},
	{name: "partition-60", inject: func(s *system) { s.network.SetAll(cut) }, duration: time.Minute},
	{name: "loss-5", inject: peerLinks(leader, hosts.Link{Loss: 0.05})},
	{name: "loss-15", inject: peerLinks(leader, hosts.Link{Loss: 0.15})},
	{name: "loss-30", inject: peerLinks(leader, hosts.Link{Loss: 0.30})},
	{name: "bandwidth-leader", inject: uplink(leader, hosts.Link{BitsPerSecond: 500e3, Queue: 300 * time.Millisecond})},
	{name: "mtu-leader", inject: peerLinks(leader, hosts.Link{Drop: hosts.LargerThan(1400)})},
	{name: "mtu-follower", inject: peerLinks(follower, hosts.Link{Drop: hosts.LargerThan(1400)})},

	{name: "slow-disk-leader", inject: slowDisk(leader, 700*time.Millisecond)},
	{name: "slow-disk-follower", inject: slowDisk(follower, 700*time.Millisecond)},
	{name: "slow-disk-all", inject: slowDisks(300 * time.Millisecond)},
	{name: "stall-disk-leader", inject: slowDisk(leader, forever)},
	{name: "stall-disk-follower", inject: slowDisk(follower, forever)},
	{name: "cpu-leader", inject: starveCPU},

	{name: "stable-saturated", inject: saturate, mtu: hosts.LargeMTU, stable: true, duration: 10 * time.Minute},
	{name: "stable-slow-disks", inject: slowDisks(300 * time.Millisecond), stable: true, duration: 10 * time.Minute},
	{name: "stable-50ms", inject: noFault, roundTrip: 50 * time.Millisecond, stable: true, duration: 10 * time.Minute},
}
