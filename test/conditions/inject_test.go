package conditions

import (
	"context"
	"math"
	"time"

	"github.com/quorumkv/quorumkv/test/hosts"
)

// resources are the parts of a member that only one fault can control. For example, a process cannot be killed while its volume is frozen.
type resources int

const (
	process resources = 1 << iota
	syncs
	volume
)

// An injector applies a fault to one member, and removes it when ctx ends.
type injector func(ctx context.Context, m *member, strength int)

type faultKind struct {
	name      string
	inject    injector
	strengths []int // on both sides of QuorumKV's thresholds
	unit      string
	outage    bool // a cluster cannot serve while every member has this fault, so the seed also draws a duration
	oneLink   bool // affects the link to plan.next
	controls  resources
}

var (
	kill         = &faultKind{name: "SIGKILL", inject: killProcess, outage: true, controls: process}
	gracefulStop = &faultKind{name: "SIGTERM", inject: stopProcess, outage: true, controls: process}
	vanish       = &faultKind{name: "vanished host", inject: onLinks(cut, toPeers, fromPeers, withClients), outage: true}
	closedPort   = &faultKind{name: "blocked peer port", inject: onLinks(blockPeerPort, fromPeers), outage: true}
	oneWayDial   = &faultKind{name: "blocked dials to the next member", inject: onLinks(blockPeerPort, toNext), oneLink: true}
	star         = &faultKind{name: "star centered", inject: onLinks(cut, betweenPeers), outage: true}
	narrowLinks  = &faultKind{name: "narrow inbound links", inject: onLinks(limitBandwidth, fromPeers), strengths: []int{100, 800}, unit: "kbit/s"}
	lowDisk      = &faultKind{name: "low disk", inject: fillVolume, strengths: []int{0, 24, 64}, unit: "MiB free", controls: volume}
	hungVolume   = &faultKind{name: "hung volume", inject: freezeVolume, outage: true, controls: process | volume}
	hungData     = &faultKind{name: "hung data volume with the WAL elsewhere", inject: freezeVolume, outage: true, controls: process | volume}
	limitedDisk  = &faultKind{name: "limited disk", inject: limitDisk, strengths: []int{10, 50, 500}, unit: "IOPS", controls: volume}
)

var faultKinds = []*faultKind{
	kill,
	gracefulStop,
	{name: "rolling restart", inject: restartInTurn, controls: process},
	{name: "new address", inject: changeAddress, strengths: []int{0, 5}, unit: "s of stale DNS", controls: process},
	{name: "SIGSTOP", inject: pauseProcess, outage: true, controls: process},
	{name: "CPU starvation", inject: starveCPU, strengths: []int{50, 380, 1200}, unit: "ms pauses", controls: process | syncs | volume},

	vanish,
	closedPort,
	oneWayDial,
	{name: "partition", inject: onLinks(cut, toPeers, fromPeers), outage: true},
	{name: "inbound cut", inject: onLinks(cut, fromPeers), outage: true},
	{name: "outbound cut", inject: onLinks(cut, toPeers), outage: true},
	{name: "cut link to the next member", inject: onLinks(cut, toNext, fromNext), outage: true, oneLink: true},
	star,
	{name: "no new peer connections", inject: onLinks(blockSYN, fromPeers)},
	{name: "flapping links", inject: onLinks(flap, toPeers, fromPeers), strengths: []int{500, 3000}, unit: "ms"},
	{name: "packet loss", inject: onLinks(lose, toPeers, fromPeers), strengths: []int{2, 15, 30}, unit: "%"},
	{name: "delay", inject: onLinks(delayPackets, toPeers, fromPeers), strengths: []int{25, 200, 600}, unit: "ms each way"},
	{name: "narrow uplink", inject: onLinks(limitBandwidth, uplink), strengths: []int{250, 500, 2000}, unit: "kbit/s"},
	narrowLinks,
	{name: "inbound MTU black hole", inject: onLinks(dropLarge, fromPeers)},
	{name: "outbound MTU black hole", inject: onLinks(dropLarge, toPeers)},

	{name: "slow syncs", inject: slowSyncs, strengths: []int{50, 300, 600, 1200, 2000}, unit: "ms", controls: syncs},
	{name: "hung syncs", inject: hangSyncs, outage: true, controls: process | syncs},
	lowDisk,
	hungVolume,
	hungData,
	limitedDisk,
}

func milliseconds(n int) time.Duration { return time.Duration(n) * time.Millisecond }

func killProcess(ctx context.Context, m *member, _ int) {
	if m.Running() {
		m.Kill()
		<-ctx.Done()
		m.start()
	}
}

func stopProcess(ctx context.Context, m *member, _ int) {
	if m.Running() {
		m.stop()
		<-ctx.Done()
		m.start()
	}
}

func restartInTurn(ctx context.Context, m *member, _ int) {
	if sleep(ctx, time.Duration(m.role)*5*time.Second) == nil && m.Running() {
		m.stop()
		m.start()
	}
}

func changeAddress(ctx context.Context, m *member, staleSeconds int) {
	if m.Running() {
		m.Kill()
		m.bed.network.Renumber(m.host)
		m.start()
		sleep(ctx, time.Duration(staleSeconds)*time.Second)
		m.bed.network.Publish(m.host)
	}
}

func pauseProcess(ctx context.Context, m *member, _ int) {
	if m.Running() {
		m.Pause()
		<-ctx.Done()
		m.Continue()
	}
}

func starveCPU(ctx context.Context, m *member, pause int) {
	for sleep(ctx, 50*time.Millisecond) == nil {
		paused, cancel := context.WithTimeout(ctx, milliseconds(pause))
		pauseProcess(paused, m, 0)
		cancel()
	}
}

func slowSyncs(ctx context.Context, m *member, delay int) {
	m.syncDelay.Set(milliseconds(delay))
	<-ctx.Done()
	m.syncDelay.Set(0)
}

func hangSyncs(ctx context.Context, m *member, _ int) { slowSyncs(ctx, m, math.MaxInt32) }

func fillVolume(ctx context.Context, m *member, free int) {
	m.volume.Fill(int64(free) * mib)
	<-ctx.Done()
	m.volume.Reset()
}

func freezeVolume(ctx context.Context, m *member, _ int) {
	m.volume.Freeze()
	<-ctx.Done()
	m.volume.Reset()
}

// limitDisk applies the limit to each of the member's processes. The limit cannot be removed, so it lasts through the recovery.
func limitDisk(ctx context.Context, m *member, iops int) {
	for limited := int64(0); ctx.Err() == nil; sleep(ctx, 20*time.Millisecond) {
		if generation := m.Generation(); generation != limited && generation%2 == 1 {
			limited = generation
			if _, err := m.throttles[iops].Limit(m.Node); err != nil && m.Running() {
				m.bed.t.Errorf("limit the disk of %s: %v", m.Name, err)
			}
		}
	}
}

// onLinks returns an injector that impairs the selected links of a member.
func onLinks(impairment func(strength int) hosts.Link, selectors ...func(*member) []path) injector {
	return func(ctx context.Context, m *member, strength int) {
		for _, selector := range selectors {
			for _, p := range selector(m) {
				defer m.bed.links.impair(p, impairment(strength))()
			}
		}
		<-ctx.Done()
	}
}

func cut(int) hosts.Link             { return hosts.Link{Loss: 1} }
func lose(percent int) hosts.Link    { return hosts.Link{Loss: float64(percent) / 100} }
func delayPackets(ms int) hosts.Link { return hosts.Link{Delay: milliseconds(ms)} }
func blockPeerPort(int) hosts.Link   { return hosts.Link{Drop: hosts.ToPort(2380)} }
func blockSYN(int) hosts.Link        { return hosts.Link{Drop: hosts.IsSYN} }
func dropLarge(int) hosts.Link       { return hosts.Link{Drop: hosts.LargerThan(1400)} }

func limitBandwidth(kilobits int) hosts.Link {
	return hosts.Link{BitsPerSecond: int64(kilobits) * 1000, Queue: 300 * time.Millisecond}
}

func flap(period int) hosts.Link {
	begin := time.Now()
	return hosts.Link{Drop: func([]byte) bool { return time.Since(begin)/milliseconds(period)%2 == 0 }}
}
