package availability

import (
	"cmp"
	"time"

	"github.com/quorumkv/quorumkv/test/cluster"
	"github.com/quorumkv/quorumkv/test/hosts"
)

const defaultDuration = 20 * time.Second

type scenario struct {
	name       string
	inject     fault
	expect     expectation
	volumes    func(*system, cluster.Program) // nil: all files are on a tmpfs
	deadline   time.Duration                  // of a request; 0: requestDeadline
	duration   time.Duration                  // 0: defaultDuration
	minMembers int
	mtu        int           // 0: hosts.EthernetMTU
	roundTrip  time.Duration // between members, from their start
	stable     bool          // in the group "stability"
	noDoctor   bool          // there is no lasting state to diagnose
	setups     setupFault    // if set, the clients of setups_test.go run too, with three members only
	victim     int           // the role on which their connections start
}

func (sc scenario) String() string { return sc.name }

func (sc scenario) length() time.Duration { return cmp.Or(sc.duration, defaultDuration) }

// A fault is expected to be masked, with these exceptions:
//
//   - A member that has vanished or is frozen cannot redirect its clients, and a member that is only slow does not.
//   - A fault that repeats needs a new reaction in the second half.
//   - Lost packets, saturation and slow disks on all members can delay any request.
//   - Guarantee L1 needs a quorum whose members all reach each other.
var scenarios = []scenario{
	{name: "none", expect: masked | keepsLeader, inject: noFault, duration: 10 * time.Second},
	{name: "repeated-kills", expect: keepsLeases, inject: killRepeatedly, noDoctor: true},
	{name: "repeated-kills-50ms", expect: keepsLeases, inject: killRepeatedly, noDoctor: true, roundTrip: 50 * time.Millisecond},
	{name: "repeated-freezes", expect: keepsLeases, inject: freezeRepeatedly, noDoctor: true},
	{name: "short-freezes", expect: onlySlow | keepsLeader, inject: freezeBriefly, noDoctor: true, duration: 30 * time.Second},
	{name: "kill-leader", expect: masked, inject: func(s *system) { s.members[leader].Kill() }, duration: 8 * time.Second},
	{name: "kill-container", expect: masked, inject: killContainer, duration: 8 * time.Second},
	{name: "term-leader", expect: masked, inject: func(s *system) { s.members[leader].Stop() }, duration: 8 * time.Second},
	{name: "rolling-restart", expect: masked, inject: rollingRestart, duration: 10 * time.Second},
	{name: "restart-all", expect: masked, inject: restartAll, duration: 10 * time.Second},
	{name: "returning-follower", expect: catchesUp | keepsLeases | keepsLeader, inject: returnAfterOutage, duration: 30 * time.Second},
	{name: "new-address", expect: masked, inject: newAddress, duration: 15 * time.Second},
	{name: "vanish-leader", expect: othersServe | replacesLeader, inject: vanish(leader)},
	{name: "stop-leader", expect: othersServe | replacesLeader, inject: freeze(leader)},

	{name: "isolate-follower", expect: masked | keepsLeader, inject: peerLinks(follower, cut)},
	{name: "isolate-leader", expect: masked | replacesLeader, inject: peerLinks(leader, cut)},
	{name: "broken-link", expect: masked | replacesLeader, inject: func(s *system) { s.connect(leader, follower, cut) }},
	{name: "one-way-leader", expect: masked | replacesLeader, inject: inboundLinks(leader, cut)},
	{name: "port-follower", expect: masked | keepsLeader, inject: inboundLinks(follower, hosts.Link{Drop: hosts.ToPort(2380)})},
	{name: "port-leader", expect: masked | replacesLeader, inject: inboundLinks(leader, hosts.Link{Drop: hosts.ToPort(2380)})},
	{name: "star", expect: masked, inject: star, minMembers: 5},
	{name: "star-stale-hub", expect: safetyOnly, inject: starWithStaleHub, minMembers: 5},
	{name: "flap-leader", expect: othersServe | keepsLeases, inject: flap, duration: 24 * time.Second},
	{name: "partition-60", expect: safetyOnly, inject: func(s *system) { s.network.SetAll(cut) }, duration: time.Minute},
	{name: "loss-5", expect: keepsLeases, inject: peerLinks(leader, hosts.Link{Loss: 0.05})},
	{name: "loss-15", expect: safetyOnly, inject: peerLinks(leader, hosts.Link{Loss: 0.15})},
	{name: "loss-30", expect: safetyOnly, inject: peerLinks(leader, hosts.Link{Loss: 0.30})},
	{name: "bandwidth-leader", expect: othersServe | keepsLeases | replacesLeader,
		inject: uplink(leader, hosts.Link{BitsPerSecond: 500e3, Queue: 300 * time.Millisecond})},
	{name: "bandwidth-follower", expect: masked | keepsLeader, duration: 30 * time.Second,
		inject: withWrites(leader, 120e3, inboundLinks(follower, hosts.Link{BitsPerSecond: 800e3}))},
	{name: "mtu-leader", expect: masked | replacesLeader, inject: peerLinks(leader, hosts.Link{Drop: hosts.LargerThan(1400)})},
	{name: "mtu-follower", expect: masked | keepsLeader, inject: peerLinks(follower, hosts.Link{Drop: hosts.LargerThan(1400)})},
	{name: "mtu-outbound-follower", expect: masked | keepsLeader, inject: outboundLinks(follower, hosts.Link{Drop: hosts.LargerThan(1400)})},

	{name: "slow-disk-leader", expect: onlySlow | othersServe | replacesLeader, inject: slowDisk(leader, 700*time.Millisecond)},
	{name: "slow-disk-follower", expect: onlySlow | othersServe | keepsLeader, inject: slowDisk(follower, 700*time.Millisecond)},
	{name: "slow-disk-all", expect: onlySlow | keepsLeader, inject: slowDisks(300 * time.Millisecond)},
	{name: "slow-disk-all-600ms", expect: onlySlow | keepsLeader, inject: slowDisks(600 * time.Millisecond), deadline: 10 * time.Second},
	{name: "slow-disk-all-1200ms", expect: onlySlow | keepsLeader, inject: slowDisks(1200 * time.Millisecond),
		deadline: 10 * time.Second, duration: 40 * time.Second},
	{name: "slow-disk-all-2000ms", expect: onlySlow | keepsLeader, inject: slowDisks(2000 * time.Millisecond),
		deadline: 10 * time.Second, duration: 40 * time.Second},
	{name: "stall-disk-leader", expect: masked | replacesLeader, inject: slowDisk(leader, forever)},
	{name: "stall-disk-follower", expect: masked | keepsLeader, inject: slowDisk(follower, forever)},
	{name: "stall-data-leader", expect: masked | replacesLeader, volumes: separateWAL, mtu: hosts.LargeMTU, duration: 30 * time.Second,
		inject: withWrites(follower, 1e6, hangLeaderData)}, // QuorumKV writes to the state file after about 1 MB
	{name: "low-disk-leader", expect: masked | replacesLeader, volumes: dataVolumes, inject: fillLeader},
	{name: "low-disk-successor", expect: masked, volumes: dataVolumes, inject: restartBesideLowDisk},
	{name: "cpu-leader", expect: onlySlow | othersServe | replacesLeader, inject: starveCPU},

	{name: "shared-kill-quorum", expect: fewRetries, inject: killQuorum},
	{name: "shared-stall-disks", expect: fewRetries, inject: slowDisks(forever)},

	{name: "setups-vanish-leader", expect: othersServe | replacesLeader, inject: vanish(leader), setups: silentMember},
	{name: "setups-vanish-follower", expect: othersServe | keepsLeader, inject: vanish(follower), setups: silentMember, victim: follower},
	{name: "setups-stop-leader", expect: othersServe | replacesLeader, inject: freeze(leader), setups: silentMember},
	{name: "setups-stop-follower", expect: othersServe | keepsLeader, inject: freeze(follower), setups: silentMember, victim: follower},
	{name: "setups-isolate-leader", expect: masked | replacesLeader, inject: peerLinks(leader, cut), setups: isolatedMember},
	{name: "setups-isolate-follower", expect: masked | keepsLeader, inject: peerLinks(follower, cut), setups: isolatedMember, victim: follower},
	{name: "setups-observer-link", expect: masked | keepsLeader, inject: cutObserverLink, setups: observerLink},
	{name: "setups-stop-quorum", expect: safetyOnly, inject: freeze(leader, follower), setups: lostQuorum},

	{name: "stable-saturated", expect: keepsLeases | keepsLeader, inject: saturate, mtu: hosts.LargeMTU, stable: true, duration: 10 * time.Minute},
	{name: "stable-slow-disks", expect: onlySlow | keepsLeader, inject: slowDisks(300 * time.Millisecond), stable: true, duration: 10 * time.Minute},
	{name: "stable-50ms", expect: masked | keepsLeader, inject: noFault, roundTrip: 50 * time.Millisecond, stable: true, duration: 10 * time.Minute},
}
