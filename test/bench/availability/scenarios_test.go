package availability

import (
	"cmp"
	"path"
	"reflect"
	"runtime"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/hosts"
	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

const defaultDuration = 20 * time.Second

type scenario struct {
	name        string
	steps       string // which begin together, in this order; see testbed.MustParse
	script      script // follows the steps; may be nil
	expect      expectation
	layout      testbed.Layout // if the script needs a volume
	deadline    time.Duration  // of a request; 0: requestDeadline
	duration    time.Duration  // 0: defaultDuration
	gracePeriod time.Duration  // from SIGTERM to SIGKILL; 0: a member must exit by itself
	minMembers  int
	mtu         int           // 0: hosts.EthernetMTU
	roundTrip   time.Duration // between members, from their start
	stable      bool          // in the group "stability"
	noDoctor    bool          // there is no lasting state to diagnose
	heavy       bool          // its script writes so much that it runs alone with more than three members
	setups      setupFault    // if set, the clients of setups_test.go run too, with three members only
	victim      int           // the role on which their connections start
}

func (sc scenario) String() string { return sc.name }

// describe returns the scenario's steps and the name of its script.
func (sc scenario) describe() string {
	parts := []string{cmp.Or(sc.steps, "no fixed steps")}
	if sc.script != nil {
		parts = append(parts, "script "+path.Base(runtime.FuncForPC(reflect.ValueOf(sc.script).Pointer()).Name()))
	}
	return strings.Join(parts, "; ")
}

func (sc scenario) length() time.Duration { return cmp.Or(sc.duration, defaultDuration) }

// In the steps, member 0 is the leader and member 1 a follower. A fault is expected to be masked, with these exceptions:
//
//   - A member that has vanished or is frozen cannot redirect its clients, and a member that is only slow does not.
//   - A fault that repeats needs a new reaction in the second half.
//   - Lost packets, saturation and slow disks on all members can delay any request.
//   - Guarantee L1 needs a quorum whose members all reach each other.
var scenarios = []scenario{
	{name: "none", expect: masked | keepsLeader, duration: 10 * time.Second},
	{name: "repeated-kills", expect: keepsLeases, script: killRepeatedly, noDoctor: true},
	{name: "repeated-kills-50ms", expect: keepsLeases, script: killRepeatedly, noDoctor: true, roundTrip: 50 * time.Millisecond},
	{name: "repeated-freezes", expect: keepsLeases, script: freezeRepeatedly, noDoctor: true},
	{name: "short-freezes", expect: onlySlow | keepsLeader, steps: "short-freezes 800ms on 0", noDoctor: true, duration: 30 * time.Second},
	{name: "kill-leader", expect: masked, steps: "sigkill on 0", duration: 8 * time.Second},
	{name: "kill-container", expect: masked, steps: "no-handshakes on 0; sigkill on 0", duration: 8 * time.Second},
	{name: "term-leader", expect: masked, steps: "sigterm on 0", duration: 8 * time.Second},
	{name: "rolling-restart", expect: masked, script: rollingRestart, duration: 10 * time.Second},
	{name: "restart-all", expect: masked, script: restartAll, duration: 10 * time.Second},
	{name: "returning-follower", expect: catchesUp | keepsLeases | keepsLeader, script: returnAfterOutage, duration: 30 * time.Second},
	{name: "new-address", expect: masked, script: newAddress, duration: 15 * time.Second},
	{name: "vanish-leader", expect: othersServe | replacesLeader, steps: "vanish on 0"},
	{name: "stop-leader", expect: othersServe | replacesLeader, steps: "sigstop on 0"},

	{name: "isolate-follower", expect: masked | keepsLeader, steps: "partition on 1"},
	{name: "isolate-leader", expect: masked | replacesLeader, steps: "partition on 0"},
	{name: "broken-link", expect: masked | replacesLeader, steps: "cut-link on 0 to 1"},
	{name: "one-way-leader", expect: masked | replacesLeader, steps: "inbound-cut on 0"},
	{name: "port-follower", expect: masked | keepsLeader, steps: "blocked-peer-port on 1"},
	{name: "port-leader", expect: masked | replacesLeader, steps: "blocked-peer-port on 0"},
	{name: "star", expect: masked, steps: "star on 1", minMembers: 5},
	{name: "star-stale-hub", expect: safetyOnly, script: starWithStaleHub, minMembers: 5},
	{name: "flap-leader", expect: othersServe | keepsLeases, steps: "flapping 3000ms on 0", duration: 24 * time.Second},
	{name: "partition-60", expect: safetyOnly, steps: "partition on all", duration: time.Minute},
	{name: "loss-5", expect: keepsLeases, steps: "packet-loss 5% on 0"},
	{name: "loss-15", expect: safetyOnly, steps: "packet-loss 15% on 0"},
	{name: "loss-30", expect: safetyOnly, steps: "packet-loss 30% on 0"},
	{name: "bandwidth-leader", expect: othersServe | keepsLeases | replacesLeader, steps: "narrow-uplink 500kbit/s on 0"},
	{name: "bandwidth-follower", expect: masked | keepsLeader, duration: 30 * time.Second,
		steps: "shallow-inbound 800kbit/s on 1", script: writeThrough(leader, 120e3)},
	{name: "mtu-leader", expect: masked | replacesLeader, steps: "mtu-hole on 0"},
	{name: "mtu-follower", expect: masked | keepsLeader, steps: "mtu-hole on 1"},
	{name: "mtu-outbound-follower", expect: masked | keepsLeader, steps: "outbound-mtu-hole on 1"},

	// No leader can do better in these, so compare the number of terms with the last release.
	{name: "all-links-mtu", expect: safetyOnly, steps: "mtu-hole on all", duration: time.Minute},
	{name: "all-links-mtu-one-down", expect: safetyOnly, steps: "sigkill on 2; mtu-hole on all", duration: time.Minute},
	{name: "all-links-narrow", expect: safetyOnly, steps: "narrow-inbound 100kbit/s on all", duration: time.Minute},
	{name: "all-links-narrow-one-down", expect: safetyOnly, steps: "sigkill on 2; narrow-inbound 100kbit/s on all", duration: time.Minute},

	{name: "slow-disk-leader", expect: onlySlow | othersServe | replacesLeader, steps: "slow-syncs 700ms on 0"},
	{name: "slow-disk-follower", expect: onlySlow | othersServe | keepsLeader, steps: "slow-syncs 700ms on 1"},
	{name: "slow-disk-all", expect: onlySlow | keepsLeader, steps: "slow-syncs 300ms on all"},
	{name: "slow-disk-all-600ms", expect: onlySlow | keepsLeader, steps: "slow-syncs 600ms on all", deadline: 10 * time.Second},
	{name: "slow-disk-all-1200ms", expect: onlySlow | keepsLeader, steps: "slow-syncs 1200ms on all",
		deadline: 10 * time.Second, duration: 40 * time.Second},
	{name: "slow-disk-all-2000ms", expect: onlySlow | keepsLeader, steps: "slow-syncs 2000ms on all",
		deadline: 10 * time.Second, duration: 40 * time.Second},
	{name: "stall-disk-leader", expect: masked | replacesLeader, steps: "hung-syncs on 0"},
	{name: "stall-disk-follower", expect: masked | keepsLeader, steps: "hung-syncs on 1"},
	{name: "frozen-volume-leader", expect: masked | replacesLeader, steps: "frozen-volume on 0"},
	{name: "frozen-volume-follower", expect: masked | keepsLeader, steps: "frozen-volume on 1"},
	{name: "stall-data-leader", expect: masked | replacesLeader, mtu: hosts.LargeMTU, duration: 30 * time.Second, heavy: true,
		steps: "frozen-data on 0", script: writeThrough(follower, 1e6)}, // QuorumKV writes to the state file after about 1 MB
	{name: "low-disk-leader", expect: masked | replacesLeader, steps: "low-disk 24MiB on 0"},
	{name: "low-disk-successor", expect: masked, layout: testbed.OneVolume, script: restartBesideLowDisk},
	{name: "cpu-leader", expect: onlySlow | othersServe | replacesLeader, steps: "cpu-quota 380ms on 0"},

	{name: "shared-kill-quorum", expect: fewRetries, script: killQuorum},
	{name: "shared-stall-disks", expect: fewRetries, steps: "hung-syncs on all"},

	{name: "setups-vanish-leader", expect: othersServe | replacesLeader, steps: "vanish on 0", setups: silentMember},
	{name: "setups-vanish-follower", expect: othersServe | keepsLeader, steps: "vanish on 1", setups: silentMember, victim: follower},
	{name: "setups-stop-leader", expect: othersServe | replacesLeader, steps: "sigstop on 0", setups: silentMember},
	{name: "setups-stop-follower", expect: othersServe | keepsLeader, steps: "sigstop on 1", setups: silentMember, victim: follower},
	{name: "setups-isolate-leader", expect: masked | replacesLeader, steps: "partition on 0", setups: isolatedMember},
	{name: "setups-isolate-follower", expect: masked | keepsLeader, steps: "partition on 1", setups: isolatedMember, victim: follower},
	{name: "setups-observer-link", expect: masked | keepsLeader, script: cutObserverLink, setups: observerLink},
	{name: "setups-stop-quorum", expect: safetyOnly, steps: "sigstop on 0,1", setups: lostQuorum},

	{name: "stable-saturated", expect: keepsLeases | keepsLeader, script: saturate, mtu: hosts.LargeMTU, stable: true, duration: 10 * time.Minute},
	{name: "stable-slow-disks", expect: onlySlow | keepsLeader, steps: "slow-syncs 300ms on all", stable: true, duration: 10 * time.Minute},
	{name: "stable-50ms", expect: masked | keepsLeader, roundTrip: 50 * time.Millisecond, stable: true, duration: 10 * time.Minute},
}
