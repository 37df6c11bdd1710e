package bootstrap

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/transport"
)

// peers is what a member can find out about the other members before it starts.
type peers interface {
	// survey returns a working cluster that wanted accepts. It asks the members that the flags name, and those at the extra peer URLs.
	survey(ctx context.Context, extra []string, wanted func(joining.Cluster) bool) (joining.Cluster, bool)
	// unidentified describes the members in the flags that are running but cannot be queried.
	unidentified(ctx context.Context) []string
	// identify returns the process at the peer URLs.
	identify(ctx context.Context, urls []string) occupant
	// etcd answers askEtcd, and fence answers askFence.
	etcd(ctx context.Context) []string
	fence(ctx context.Context, d Directory) fenceCheck
}

// prober answers the questions of [Decide]. It changes nothing, on disk or in another member.
type prober struct {
	flags     Flags
	dir       Directory
	peers     peers
	newMember func() error
	Evidence
}

// decide answers questions until there is a plan. It fails only if ctx ends, because an interrupted probe proves nothing.
func (p *prober) decide(ctx context.Context) (Plan, error) {
	for {
		plan := Decide(p.flags, p.dir, p.Evidence)
		if plan.Action != Ask {
			return plan, nil
		}
		if p.answer(ctx, plan.Question); ctx.Err() != nil {
			return Plan{}, ctx.Err()
		}
	}
}

func (p *prober) answer(ctx context.Context, q Question) {
	switch owner := p.dir.Owner; q {
	case askFence:
		p.Fence = new(p.peers.fence(ctx, p.dir))
	case askAddresses:
		p.Addresses = p.compareAddresses(ctx)
	case askNamedCluster:
		// A cluster that this member has replaced does not count: it stops when it reaches this member.
		p.NamedCluster = p.survey(ctx, nil, p.flags.AdvertisePeerURLs, func(c joining.Cluster) bool {
			return p.Fence == nil || !slices.Contains(p.Fence.Clusters, c.ID)
		})
		if p.NamedCluster.Cluster == 0 && owner != nil && (owner.NeverRan || p.flags.Replace) { // other restarts are not delayed
			p.NamedCluster.Unidentified = p.peers.unidentified(ctx)
		}
	case askOwnCluster:
		var others []string
		for _, m := range owner.Members {
			if m.ID != owner.ID {
				others = append(others, peerurl.AlsoWithTLS(m.PeerURLs)...)
			}
		}
		claimed, _, _ := restartCheck{p.flags, owner, p.Evidence}.claim()
		if p.OwnCluster = p.survey(ctx, others, claimed, func(c joining.Cluster) bool { return c.ID == owner.Cluster }); p.OwnCluster.Cluster == 0 {
			p.OwnCluster.SameName = p.hasOwnName(storedMembers(p.dir.Files))
		}
	case askOccupant:
		p.Occupant = new(p.peers.identify(ctx, peerurl.AlsoWithTLS(owner.peerURLs())))
	case askNewMember:
		p.NewMember = &struct{ Err error }{p.newMember()}
	case askEtcd:
		p.Etcd = new(p.peers.etcd(ctx))
	}
}

func (p *prober) survey(ctx context.Context, extra, claimed []string, wanted func(joining.Cluster) bool) *survey {
	running, _ := p.peers.survey(ctx, extra, wanted)
	s := &survey{Cluster: running.ID, Withheld: running.Withheld}
	if p.dir.Owner != nil {
		s.Place, s.SameName = placeIn(ctx, running.Members, p.dir.Owner.ID, claimed), p.hasOwnName(running.Members)
	}
	return s
}

func (p *prober) hasOwnName(members []apply.Member) bool {
	return slices.ContainsFunc(members, func(m apply.Member) bool { return m.ID == p.dir.Owner.ID && m.Name == p.flags.Name })
}

// compareAddresses resolves host names only for URLs that the directory does not have literally.
func (p *prober) compareAddresses(ctx context.Context) *addresses {
	f, o := p.flags, p.dir.Owner
	locate := func(urls []string) place {
		at := placeIn(ctx, o.Members, o.ID, urls)
		if at != own && placeIn(ctx, o.First, o.ID, urls) == own {
			return former
		}
		return at
	}
	a := &addresses{Advertised: locate(f.AdvertisePeerURLs)}
	if f.joins() || !f.namesOthers() || p.dir.Decision != nil {
		return a
	}
	for _, m := range f.InitialCluster {
		if m.Name == f.Name {
			a.Entry = locate(m.PeerURLs)
		} else if placeIn(ctx, slices.Concat(o.Members, o.First), o.ID, m.PeerURLs) == nobodys {
			a.Strangers = append(a.Strangers, m)
		}
	}
	return a
}

// placeIn says whose URLs these are. A member that is listed without TLS may have changed to TLS since, but never the other way round.
func placeIn(ctx context.Context, members []apply.Member, self uint64, urls []string) place {
	i := peerurl.Index(ctx, members, func(m apply.Member) []string { return peerurl.AlsoWithTLS(m.PeerURLs) }, urls)
	switch {
	case i < 0:
		return nobodys
	case members[i].ID == self:
		return own
	}
	return taken
}

// storedMembers returns the members in the state file, or none if it cannot be read. Unlike the member list, it has their current names.
func storedMembers(files env.FS) []apply.Member {
	db, err := backend.OpenReadOnly(files, datadir.State)
	if err != nil {
		return nil
	}
	defer db.Close()
	state, _ := apply.Inspect(db) // the node reports a corrupt file
	return state.Members
}

const (
	// identifyTimeout bounds the call to one peer URL. A call on a new TLS connection takes four round trips.
	identifyTimeout = 5 * time.Second
	// etcdTimeout delays every bootstrap that has an unreachable member. A slower etcd goes unnoticed.
	etcdTimeout = 2 * time.Second
)

func (s *starter) survey(ctx context.Context, extra []string, wanted func(joining.Cluster) bool) (joining.Cluster, bool) {
	n := s.newcomer()
	n.Members = slices.Compact(slices.Sorted(slices.Values(slices.Concat(n.Members, extra))))
	// The client port is open and does not respond yet: a call to it would only time out.
	n.Addresses = slices.DeleteFunc(n.Addresses, func(u string) bool { return peerurl.Contains(ctx, s.OwnURLs, u) })
	s.lobby.servePeers()
	return n.Survey(ctx, wanted)
}

func (s *starter) unidentified(ctx context.Context) []string {
	ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
	defer cancel()
	n, asClient := s.newcomer(), transport.NewNewcomer(s.ClientTLS.Dialer())
	urls := slices.Concat(n.Members, n.Addresses)
	found := make([]string, len(urls))
	var probing sync.WaitGroup
	for i, u := range urls {
		probing.Go(func() {
			if peerurl.Contains(ctx, s.OwnURLs, u) {
				return
			}
			_, err := n.Peer.Probe(ctx, u)
			if !errors.Is(err, transport.ErrUnidentified) {
				return
			}
			if slices.Contains(n.Addresses, u) { // --join also takes client URLs, which may have another CA
				if _, err := asClient.Probe(ctx, u); err == nil {
					return
				}
			}
			found[i] = fmt.Sprintf("%s is %v", u, err)
		})
	}
	probing.Wait()
	return slices.DeleteFunc(found, func(text string) bool { return text == "" })
}

func (s *starter) identify(ctx context.Context, urls []string) (found occupant) {
	s.lobby.servePeers()
	for _, u := range urls {
		ctx, cancel := context.WithTimeout(ctx, identifyTimeout)
		found.Member, found.Self = s.lobby.peer.Identify(ctx, u)
		cancel()
		if found != (occupant{}) {
			break
		}
	}
	return found
}

func (s *starter) etcd(ctx context.Context) []string {
	if s.PrivatePorts {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, etcdTimeout)
	defer cancel()
	s.lobby.servePeers()
	return s.Takeover.OthersWithEtcdData(ctx)
}

func (s *starter) fence(ctx context.Context, d Directory) (c fenceCheck) {
	c.Fence, c.Err = s.Takeover.CheckFence(ctx, d.Files, d.Decision)
	return c
}
