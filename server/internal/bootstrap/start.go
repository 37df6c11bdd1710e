package bootstrap

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/ownership"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/server/joining"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
)

// waitInterval is the time between the probes of the action Wait.
const waitInterval = time.Second

// Config has everything that a start needs.
type Config struct {
	Flags
	Ports
	// Takeover describes the data directory and this member. The fields about other members are set by this package.
	Takeover takeover.Config
	// CheckNewMember checks the flags that apply only to an empty directory.
	CheckNewMember func() error
	// PrivatePorts is set if this process has reserved the ports of all members, as a test does. No etcd can listen there.
	PrivatePorts bool
	Logger       hclog.Logger
}

// Member is the result of a start: a directory on which a Raft node can be opened, and the identity of that node.
type Member struct {
	Identity
	Dir   takeover.Directory
	Fence takeover.Fence
	// Joins is set if the directory is empty and the cluster already runs.
	Joins bool
	// LeaseCheckpoints are set in the first run after a takeover. Later runs may have confirmed renewals.
	LeaseCheckpoints map[int64]int64

	// Claim locks the member's files. The caller must close it after those files.
	Claim *ownership.Claim

	restored bool // this is the first run of a single-member cluster that quorumctl made
	config   Config
}

// Refusal lists the reasons why a member does not start.
type Refusal []error

func (r Refusal) Error() string   { return errors.Join(r...).Error() }
func (r Refusal) Unwrap() []error { return r }

// starter is one call of [Start] or [DryRun].
type starter struct {
	Config
	lobby *lobby
	// claim decides whether the start may use the files of the directory, which may be shared with another one.
	claim func(ownership.Dir) error
}

func newStarter(c Config, claim func(ownership.Dir) error) *starter {
	s := &starter{Config: c, claim: claim, lobby: newLobby(c.Ports, c.Logger.Named("join"))}
	t := &s.Takeover
	t.Prober, t.AskEtcd, t.Publish = s.lobby.peer, s.lobby.peer.AskEtcd, s.lobby.publish
	for _, m := range c.InitialCluster {
		if m.Name != c.Name && !slices.ContainsFunc(m.PeerURLs, c.isOwnURL) {
			t.Others = append(t.Others, m)
		}
	}
	return s
}

// inspect reads the directory, and returns a prober without evidence.
func (s *starter) inspect() *prober {
	d := Inspect(s.Takeover)
	forcing := s.Flags.Force && d.Owner != nil && !d.Forced
	// This refusal takes precedence, because the remedies of the others would change the shared files.
	d.Unusable = cmp.Or(s.claim(ownership.Dir{Path: s.Takeover.DataDir, WAL: d.RelocatedWAL(), Replacing: forcing}), d.Unusable)
	return &prober{flags: s.Flags, dir: d, peers: s, newMember: s.CheckNewMember}
}

// Start prepares the data directory, which the caller has locked. It may wait for other members until ctx ends.
func Start(ctx context.Context, c Config) (*Member, error) {
	claim := new(ownership.Claim)
	m, err := newStarter(c, claim.Acquire).start(ctx)
	if err != nil {
		_ = claim.Close() // cannot fail
		return nil, err
	}
	m.Claim = claim
	return m, nil
}

func (s *starter) start(ctx context.Context) (*Member, error) {
	defer s.lobby.close()
	for p, reported := s.inspect(), ""; ; {
		plan, err := p.decide(ctx)
		if err != nil {
			return nil, err
		}
		s.logWarnings(plan)
		switch plan.Action {
		case Refuse:
			return nil, Refusal(plan.Problems)
		case Wait:
			if reason := plan.Problems[0].Error(); reason != reported {
				reported = reason
				s.Logger.Error("the bootstrap is refused, and waits for the cause to be fixed", "reason", reason)
				s.lobby.publish(takeover.Status{Waiting: reason})
			}
			if sleep(ctx, waitInterval) {
				p.answer(ctx, plan.Question)
			}
			err = ctx.Err()
		case TakeOver, Force:
			convert := p.dir.TakeOver
			if plan.Action == Force {
				convert = p.dir.Force
			}
			if err = convert(ctx); err == nil { // the directory now belongs to a new member, which starts like any other
				s.Flags.Force = false
				p = s.inspect()
			}
		default:
			return s.open(ctx, plan.Action, p)
		}
		if err != nil {
			return nil, err
		}
	}
}

func (s *starter) logWarnings(plan Plan) {
	for _, w := range plan.Warnings {
		s.Logger.Warn(w.Message, w.Fields...)
	}
}

// open carries out one of the actions that end a start.
func (s *starter) open(ctx context.Context, action Action, p *prober) (_ *Member, err error) {
	m := &Member{Dir: p.dir.Directory, Identity: s.Initial(), config: s.Config}
	defer func() {
		if err != nil {
			m.Dir.Abandon()
		}
	}()
	if err := m.Dir.Use(); err != nil {
		return nil, err
	}
	switch action {
	case Restart:
		o := p.dir.Owner
		m.Identity, m.Fence, m.restored = o.Identity, p.Fence.Fence, o.NeverRan && len(o.Members) == 1
		if o.NeverRan && m.Dir.Decision != nil {
			m.LeaseCheckpoints = m.Dir.Decision.LeaseCheckpoints
		}
	case Join, BootstrapOrJoin:
		if action == BootstrapOrJoin {
			s.lobby.agreeToBootstrap(m.Cluster)
		}
		found, err := s.joiner(action).Find(ctx)
		if err != nil {
			return nil, s.explainJoin(err)
		}
		if !found.New {
			m.Identity, m.Fence, m.Joins = Identity{found.ID, found.Self, found.Members}, takeover.InheritedFence(found.Supersedes), true
		}
	}
	return m, m.Fence.Store(m.Dir.Files, m.Cluster)
}

// joiner returns the client that finds this member's place in a running cluster.
func (s *starter) joiner(action Action) *joining.Newcomer {
	s.lobby.servePeers()
	n := s.newcomer()
	if initial := s.Initial(); action == BootstrapOrJoin {
		n.Founding = &joining.Founding{Cluster: initial.Cluster, Member: initial.ID}
		for _, m := range initial.First {
			if m.ID != initial.ID {
				n.Founding.Others = append(n.Founding.Others, m.PeerURLs)
			}
		}
	}
	return n
}

func (s *starter) explainJoin(err error) error {
	if wrong, ok := errors.AsType[*joining.WrongURL](err); ok {
		return flagError("initial-advertise-peer-urls", "%v. The other members must be able to reach this member at that URL, but it listens "+
			"on %s: check --listen-peer-urls", wrong, commas(s.ListenPeerURLs))
	}
	return err
}

func (s *starter) newcomer() *joining.Newcomer { return s.newcomerWith(s.lobby.peer) }

func (c Config) newcomerWith(peer *transport.Newcomer) *joining.Newcomer {
	n := &joining.Newcomer{
		Name: c.Name, URLs: c.Takeover.PeerURLs, Addresses: slices.Clone(c.Join), Observer: c.Observer, Replace: c.Replace,
		Invited: len(c.Join) == 0 && !c.auto(), Patient: c.auto(),
		Peer: peer, ClientTLS: c.ClientTLS.Dialer(), ClientRevocations: Certificates(c.ClientTLS), Logger: c.Logger.Named("join"),
	}
	if len(c.Join) == 0 {
		n.Members = c.otherPeerURLs()
	}
	return n
}

// Enter finishes a join: it binds the member's new data directory, which has this incarnation, to its member ID in the cluster.
func (m *Member) Enter(ctx context.Context, members []apply.Member, incarnation [16]byte) error {
	c := m.config
	err := c.newcomerWith(c.newPeer()).Enter(ctx, joining.Cluster{ID: m.Cluster, Self: m.ID, Members: members}, incarnation)
	if _, refused := errors.AsType[*joining.Refused](err); refused {
		return fmt.Errorf("the cluster rejected this member: %w. Data directory %s has no data yet: to start over, %s", err, c.DataDir, ReplaceAdvice)
	}
	if err != nil {
		return fmt.Errorf("could not join the cluster: %w. Keep data directory %s, which the cluster may already know, and start the "+
			"member again once the cause is fixed", err, c.DataDir)
	}
	return nil
}
