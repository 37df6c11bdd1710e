package testbed

import "time"

// faults has every fault, in the order of their definitions.
var faults []*Fault

func define(f Fault) *Fault {
	faults = append(faults, &f)
	return &f
}

// Faults of processes. A member that a fault has stopped starts again when the fault ends.
var (
	Kill      = define(Fault{Name: "sigkill", Traits: Outage | Disables, inject: kill, controls: process})
	Terminate = define(Fault{Name: "sigterm", Traits: Outage, inject: terminate, controls: process})
	Pause     = define(Fault{Name: "sigstop", Traits: Outage | Disables, inject: pause, controls: process})
	// PowerOff kills a member without closing its connections. Its files keep all writes.
	PowerOff = define(Fault{Name: "power-off", Traits: Outage, inject: powerOff, controls: process})

	// RollingRestart restarts member n after n times 5 s.
	RollingRestart = define(Fault{Name: "rolling-restart", inject: restartInTurn, controls: process})
	// NewAddress restarts a member at another address. The strength is the time for which DNS still has the old one.
	NewAddress = define(Fault{Name: "new-address", Strengths: []int{0, 5000}, Unit: "ms", inject: changeAddress, controls: process})

	// MoveLeader transfers the leadership to a member, as an operator would.
	MoveLeader = define(Fault{Name: "move-leader", Traits: OneMember, inject: moveLeader})
	// RestartAsLeader makes a member the leader and restarts it, as many times as the strength says.
	RestartAsLeader = define(Fault{
		Name: "restart-as-leader", Strengths: []int{1, 2}, Unit: "x", Traits: OneMember, inject: restartAsLeader, controls: process,
	})
)

// Faults that pause a process again and again. The strength is the length of a pause, and they differ in the time between pauses.
var (
	CPUStarvation = define(Fault{
		Name: "cpu-starvation", Strengths: []int{50, 380, 1200}, Unit: "ms",
		inject: pauseRepeatedly(50*time.Millisecond, 0), controls: process | syncs | volume,
	})
	CPUQuota = define(Fault{
		Name: "cpu-quota", Strengths: []int{380}, Unit: "ms",
		inject: pauseRepeatedly(20*time.Millisecond, 0), controls: process | syncs | volume,
	})
	ShortFreezes = define(Fault{
		Name: "short-freezes", Strengths: []int{800}, Unit: "ms",
		inject: pauseRepeatedly(2*time.Second, heartbeatInterval), controls: process | syncs | volume,
	})
)

// Faults of the links between a member and the peers that the step names.
var (
	CutLink       = define(Fault{Name: "cut-link", Affects: OneLink, Traits: Outage | Steady, inject: onLinks(cut, toNamed, fromNamed)})
	OneWayCut     = define(Fault{Name: "one-way-cut", Affects: OneLink, Traits: Outage | Steady, inject: onLinks(cut, toNamed)})
	BlockedDial   = define(Fault{Name: "blocked-dial", Affects: OneLink, Traits: Steady, inject: onLinks(dropPeerPort, toNamed)})
	LinkMTU       = define(Fault{Name: "link-mtu-hole", Affects: OneLink, Traits: Steady, inject: onLinks(dropLarge, toNamed, fromNamed)})
	OneWayLinkMTU = define(Fault{Name: "one-way-mtu-hole", Affects: OneLink, Traits: Steady, inject: onLinks(dropLarge, toNamed)})
)

// Faults that drop packets between a member and all its peers.
var (
	Partition = define(Fault{
		Name: "partition", Affects: AllLinks, Traits: Outage | Steady | Disables, inject: onLinks(cut, toPeers, fromPeers),
	})
	InboundCut  = define(Fault{Name: "inbound-cut", Affects: AllLinks, Traits: Outage | Steady, inject: onLinks(cut, fromPeers)})
	OutboundCut = define(Fault{Name: "outbound-cut", Affects: AllLinks, Traits: Outage | Steady, inject: onLinks(cut, toPeers)})
	// Vanish also disconnects the member from clients.
	Vanish = define(Fault{Name: "vanish", Affects: AllLinks, Traits: Outage, inject: onLinks(cut, toPeers, fromPeers, withClients)})
	// Star cuts all links except the member's own.
	Star = define(Fault{Name: "star", Affects: AllLinks, Traits: Outage | Steady, inject: onLinks(cut, betweenPeers)})

	BlockedPeerPort = define(Fault{Name: "blocked-peer-port", Affects: AllLinks, Traits: Outage | Steady, inject: onLinks(dropPeerPort, fromPeers)})
	BlockedDials    = define(Fault{Name: "blocked-dials", Affects: AllLinks, Traits: Outage | Steady, inject: onLinks(dropPeerPort, toPeers)})
	// NoHandshakes keeps the open connections. Neither the member nor its peers can open another between them.
	NoHandshakes = define(Fault{Name: "no-handshakes", Affects: AllLinks, inject: onLinks(dropHandshakes, fromPeers)})
	// StatefulFirewall drops only new connections to the member's peer port. The member can still dial its peers.
	StatefulFirewall = define(Fault{
		Name: "stateful-firewall", Affects: AllLinks, Traits: Latent, inject: onLinks(dropNewPeerConnections, fromPeers),
	})

	// MTUHole is a path MTU black hole: it drops large packets without an ICMP message.
	MTUHole     = define(Fault{Name: "mtu-hole", Affects: AllLinks, Traits: Steady | Disables, inject: onLinks(dropLarge, toPeers, fromPeers)})
	InboundMTU  = define(Fault{Name: "inbound-mtu-hole", Affects: AllLinks, Traits: Steady, inject: onLinks(dropLarge, fromPeers)})
	OutboundMTU = define(Fault{Name: "outbound-mtu-hole", Affects: AllLinks, Traits: Steady, inject: onLinks(dropLarge, toPeers)})
	// PathMTU is a path MTU black hole in both directions. The strength is the largest packet that passes.
	PathMTU = define(Fault{
		Name: "path-mtu", Affects: AllLinks, Strengths: []int{1300}, Unit: "B", Traits: Steady, inject: onLinks(dropAbove, toPeers, fromPeers),
	})
)

// Faults that degrade a member's links.
var (
	// Flapping cuts and restores the links in turn, each for the time in the strength.
	Flapping = define(Fault{
		Name: "flapping", Affects: AllLinks, Strengths: []int{500, 3000}, Unit: "ms", inject: onLinks(flap, toPeers, fromPeers),
	})
	PacketLoss = define(Fault{
		Name: "packet-loss", Affects: AllLinks, Strengths: []int{2, 15, 30}, Unit: "%", inject: onLinks(lose, toPeers, fromPeers),
	})
	// Delay applies in each direction.
	Delay = define(Fault{
		Name: "delay", Affects: AllLinks, Strengths: []int{25, 100, 200, 600}, Unit: "ms", Traits: Steady, inject: onLinks(delay, toPeers, fromPeers),
	})
	// NarrowUplink limits the packets to peers and clients together.
	NarrowUplink = define(Fault{
		Name: "narrow-uplink", Affects: AllLinks, Strengths: []int{250, 500, 2000}, Unit: "kbit/s", inject: onLinks(narrow(longQueue), uplink),
	})
	NarrowInbound = define(Fault{
		Name: "narrow-inbound", Affects: AllLinks, Strengths: []int{100, 800}, Unit: "kbit/s", inject: onLinks(narrow(longQueue), fromPeers),
	})
	// ShallowInbound is like NarrowInbound with a shorter queue, so it drops more packets and delays them less.
	ShallowInbound = define(Fault{
		Name: "shallow-inbound", Affects: AllLinks, Strengths: []int{800}, Unit: "kbit/s", inject: onLinks(narrow(shortQueue), fromPeers),
	})
)

// Faults of disks.
var (
	SlowSyncs = define(Fault{
		Name: "slow-syncs", Affects: Disk, Strengths: []int{50, 300, 600, 1200, 2000}, Unit: "ms", Traits: Steady, inject: slowSyncs, controls: syncs,
	})
	HungSyncs = define(Fault{Name: "hung-syncs", Affects: Disk, Traits: Outage | Steady | Disables | Hangs, inject: hangSyncs, controls: syncs})
	// LimitedDisk cannot be removed from a process, so it lasts until the member restarts after the step.
	LimitedDisk = define(Fault{
		Name: "limited-disk", Affects: Disk, Strengths: []int{10, 50, 500}, Unit: "IOPS", inject: limitDisk, controls: volume, layout: OneVolume,
	})
	// LowDisk fills the volume once. The strength is the space that remains free.
	LowDisk = define(Fault{
		Name: "low-disk", Affects: Disk, Strengths: []int{0, 24, 64}, Unit: "MiB", Traits: Steady, inject: fillVolume, controls: volume, layout: OneVolume,
	})
	// FrozenVolume freezes the file system, which blocks every write and not only the syncs.
	FrozenVolume = define(Fault{
		Name: "frozen-volume", Affects: Disk, Traits: Outage | Steady | Disables | Hangs, inject: freezeVolume, controls: volume, layout: OneVolume,
	})
	// FrozenData is like FrozenVolume, but the WAL is elsewhere.
	FrozenData = define(Fault{
		Name: "frozen-data", Affects: Disk, Traits: Outage | Steady | Hangs, inject: freezeVolume, controls: volume, layout: SeparateWAL,
	})
	// DeletedDirectory deletes the data directory of a running member, which keeps running but stores no more writes and does not vote.
	// The files do not return when the step ends.
	DeletedDirectory = define(Fault{Name: "deleted-directory", Affects: Disk, Traits: Latent, inject: deleteDirectory, controls: volume})
	// UnwritableDirectory makes the data directory and its files immutable. The member exits at its next write, and is not started again.
	UnwritableDirectory = define(Fault{
		Name: "unwritable-directory", Affects: Disk, Traits: Latent, inject: protectDirectory, controls: volume, layout: OneVolume,
	})
)
