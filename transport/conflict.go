package transport

import (
	"fmt"
	"net/url"
	"strconv"
	"time"

	"google.golang.org/grpc/metadata"
)

// Optional metadata keys of the handshake, in which a caller describes the member that it is looking for.
const (
	keyWantedName = "quorumkv-to-name"
	keyWaited     = "quorumkv-waited"
	keyHasLeader  = "quorumkv-has-leader"
)

// maxNameBytes bounds the member name in a handshake.
const maxNameBytes = 256

// redialInterval bounds the wait between attempts at a peer whose port is closed. A member that bootstraps a cluster there listens for
// callers only briefly before it serves clients.
const redialInterval = 150 * time.Millisecond

// clusterMismatch starts the refusal of a stream from another cluster. Senders parse it, also when it comes from another release.
const clusterMismatch = "cluster id differs: the sender belongs to %x, this member to %x"

// Caller describes a process that opened a stream to this member. All of it is the caller's own claim.
type Caller struct {
	Cluster, Member uint64
	URLs            []string // of the caller
	HasLeader       bool     // the caller's cluster has a leader

	Wanted     uint64        // the member that the caller is looking for
	WantedName string        // its name; "" if the caller does not say
	Authority  string        // the address that the caller dialed: host and port or, with TLS, the host
	Waited     time.Duration // how long the caller has been without a connection to that member
}

// Conflicts is told about evidence that this member and others disagree about who belongs to which cluster. The transport itself only
// refuses streams. The methods are called from any goroutine, at every attempt to connect, and must not block.
type Conflicts interface {
	// UnknownCaller reports a call from another cluster, for another member, or from a member that is not a listed peer.
	UnknownCaller(c Caller)
	// RefusedByCaller reports a permanent refusal from an address that only the caller itself has named. Unlike Config.Disowned, it may come
	// from an unrelated cluster that has the same ID.
	RefusedByCaller(c Caller, why error)
	// ForeignPeer reports that a member of another cluster answers at the URL of a listed peer.
	ForeignPeer(p Peer, cluster uint64)
	// HasLeader reports whether this member knows a leader. Those that it calls are told.
	HasLeader() bool
}

// callMetadata describes the peer to the process that answers at its address.
func (p *peer) callMetadata() metadata.MD {
	waited := time.Since(p.t.born) - time.Duration(p.missingSince.Load())
	md := metadata.Pairs(keyWaited, strconv.FormatInt(waited.Milliseconds(), 10))
	if name := *p.name.Load(); name != "" && len(name) <= maxNameBytes {
		md.Set(keyWantedName, url.QueryEscape(name))
	}
	if c := p.t.cfg.Conflicts; c != nil && c.HasLeader() {
		md.Set(keyHasLeader, "true")
	}
	return md
}

// markMissing restarts the time that callMetadata reports.
func (p *peer) markMissing() { p.missingSince.Store(int64(time.Since(p.t.born))) }

// callerOf reads a handshake. Optional fields that are malformed count as absent.
func callerOf(h hello, md metadata.MD) *Caller {
	c := &Caller{Cluster: h.cluster, Member: h.from, Wanted: h.to, Authority: first(md, ":authority"), HasLeader: first(md, keyHasLeader) == "true"}
	for _, a := range h.urls {
		c.URLs = append(c.URLs, a.url)
	}
	if name, err := url.QueryUnescape(first(md, keyWantedName)); err == nil {
		c.WantedName = name
	}
	if ms, err := strconv.ParseUint(first(md, keyWaited), 10, 42); err == nil {
		c.Waited = time.Duration(ms) * time.Millisecond
	}
	return c
}

// reportCaller passes on a call unless it is from a listed peer and for this member.
func (t *Transport) reportCaller(c *Caller) {
	p, ok := (*t.peers.Load())[c.Member]
	t.mu.Lock()
	listed := ok && p.stay == nil
	t.mu.Unlock()
	if t.cfg.Conflicts != nil && (!listed || c.Cluster != t.cfg.ClusterID || c.Wanted != t.cfg.MemberID) {
		t.cfg.Conflicts.UnknownCaller(*c)
	}
}

// reportRefusal passes on why a stream to the peer at that address was refused.
func (p *peer) reportRefusal(at address, err error, trailer metadata.MD) {
	cfg := &p.t.cfg
	var own, other uint64
	switch caller := p.caller.Load(); {
	case isPermanent(err) && !at.told:
		cfg.Disowned(p.id, refusalOf(err, trailer))
	case cfg.Conflicts == nil:
	case isPermanent(err) && caller != nil:
		cfg.Conflicts.RefusedByCaller(*caller, refusalOf(err, trailer))
	case !at.told:
		if _, notMismatch := fmt.Sscanf(reasonOf(err), clusterMismatch, &own, &other); notMismatch == nil {
			cfg.Conflicts.ForeignPeer(Peer{ID: p.id, Name: *p.name.Load(), URLs: []string{at.url}}, other)
		}
	}
}
