package joining

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/go-hclog"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/certs/revocable"
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Newcomer is a process that wants to become a member. One of Members and Addresses is set.
type Newcomer struct {
	Name string
	URLs []string // where others reach it
	// Members are peer URLs of members, Addresses URLs for clients or for peers.
	Members, Addresses []string
	// Invited says that somebody else adds this process to the cluster. If not, it asks to be added.
	Invited bool
	// Founding is the cluster that this process founds with others if there is none; nil: it never founds one.
	Founding *Founding
	// Patient has it wait for as long as it takes, also for its own URLs to lead here.
	Patient bool
	// Observer asks to be a learner for good, Replace to take the place of the member that is listed with these URLs.
	Observer, Replace bool

	Peer *transport.Newcomer
	// ClientTLS is for connections to client URLs, by host; nil if there is none.
	ClientTLS func(host string) *tls.Config
	// ClientRevocations closes such a connection when the server is revoked; may be nil.
	ClientRevocations revocable.Checker
	Logger            hclog.Logger
}

// Cluster is what a newcomer has found.
type Cluster struct {
	ID      uint64
	Members []apply.Member // this one is among them, as a learner: it has no vote before it has a state
	Self    uint64
	// Supersedes lists the clusters that this cluster has replaced.
	Supersedes []uint64
	// New says that there is no cluster yet, and nothing speaks against founding it. The rest is not set.
	New bool
	// Withheld says that a cluster has a quorum and no member at the newcomer's URLs, and tells no more because authentication is on. Only
	// Survey sets it. The rest is not set.
	Withheld bool
}

const (
	// patience is how long a newcomer asks: somebody may have to start the cluster, or to add it.
	patience = 2 * time.Minute
	// pause is the time between two attempts.
	pause = time.Second
	// answerTime is how long one member may take. It may wait for a leader, and for others.
	answerTime = 10 * time.Second
)

// Find asks the cluster who belongs to it, until it knows this newcomer or may be asked to add it, or until this one may found it.
func (n *Newcomer) Find(ctx context.Context) (c Cluster, err error) {
	err = n.insist(ctx, func(ctx context.Context) error {
		c, err = n.find(ctx, false)
		return err
	})
	return c, err
}

// Preview is a single attempt of Find that changes nothing in the cluster. With Replace, it may return only the cluster's ID.
func (n *Newcomer) Preview(ctx context.Context) (Cluster, error) { return n.find(ctx, true) }

func (n *Newcomer) find(ctx context.Context, preview bool) (Cluster, error) {
	if n.Founding != nil {
		if begun, err := n.mayFound(ctx); !begun {
			return Cluster{New: err == nil}, err
		}
	}
	known, err := n.introduce(ctx, n.members(ctx), false)
	if err != nil {
		return Cluster{}, err
	}
	own := n.place(ctx, known)
	if own != nil && own.GetClaimed() && n.Replace {
		if preview {
			return Cluster{ID: known.GetCluster()}, nil
		}
		var others []place
		for _, m := range known.GetMembers() {
			if m != own {
				others = append(others, placesOf(m.GetPeerUrls())...)
			}
		}
		if known, err = n.introduce(ctx, others, true); err != nil {
			return Cluster{}, err
		}
		own = n.place(ctx, known)
	}
	switch {
	case known.GetLevel() > apply.MaxLevel:
		return Cluster{}, &Refused{fmt.Sprintf("the cluster runs a newer version with a data format that this version does not support "+
			"(level %d, supported %d): upgrade this member", known.GetLevel(), apply.MaxLevel)}
	case own == nil && n.Invited:
		return Cluster{}, fmt.Errorf("the cluster has no member at %s yet: add it with `quorumctl %s`", n.URLs[0], memberAdd(n.Name, n.URLs))
	case own != nil && own.GetClaimed():
		return Cluster{}, &Refused{fmt.Sprintf("member %s at %s already has a different data directory. If its disk is not mounted, "+
			"mount it and start again. If the data is permanently lost, replace the member: "+
			"start once with --join URL-OF-ANOTHER-MEMBER --replace", cmp.Or(display.Text(own.GetName()), display.ID(own.GetId())), own.GetPeerUrls()[0])}
	}
	c := Cluster{ID: known.GetCluster(), Self: own.GetId(), Supersedes: known.GetSupersedes()}
	for _, m := range known.GetMembers() {
		c.Members = append(c.Members, apply.Member{ID: m.GetId(), Name: m.GetName(), PeerURLs: m.GetPeerUrls(), Learner: m == own})
	}
	if own == nil {
		c.Self = max(1, rand.Uint64())
		c.Members = append(c.Members, apply.Member{ID: c.Self, PeerURLs: n.URLs, Learner: true})
	}
	return c, nil
}

// place returns the member that has this newcomer's URLs, nil if there is none.
func (n *Newcomer) place(ctx context.Context, known *peerpb.IntroduceResponse) *peerpb.Listed {
	i := peerurl.Index(ctx, known.GetMembers(), (*peerpb.Listed).GetPeerUrls, n.URLs)
	if i < 0 {
		return nil
	}
	return known.GetMembers()[i]
}

// Enter has the cluster take in the newcomer's data directory.
func (n *Newcomer) Enter(ctx context.Context, c Cluster, directory [16]byte) error {
	q := &peerpb.JoinRequest{Cluster: c.ID, Member: c.Self, Incarnation: directory[:], PeerUrls: n.URLs}
	switch {
	case n.Invited:
	case n.Observer:
		q.Aim = peerpb.JoinRequest_LEARNER
	default:
		q.Aim = peerpb.JoinRequest_SPARE
	}
	var others []place
	for _, m := range c.Members {
		if m.ID != c.Self {
			others = append(others, placesOf(m.PeerURLs)...)
		}
	}
	return n.insist(ctx, func(ctx context.Context) error {
		join := func(ctx context.Context, url string) error { return n.Peer.Join(ctx, url, q) }
		err := n.ask(ctx, others, join)
		if err == nil || errors.As(err, new(*Refused)) {
			return err
		}
		// The URLs in the data directory may be out of date. A refusal from a URL in the flags may come from another cluster, and is ignored.
		for _, p := range n.members(ctx) {
			if !slices.ContainsFunc(others, func(o place) bool { return o.url == p.url }) && n.ask(ctx, []place{p}, join) == nil {
				return nil
			}
		}
		return fmt.Errorf("%w. If that member is running, check its peer URL in `quorumctl member list`, and correct it with "+
			"`quorumctl member update`", err)
	})
}

func (n *Newcomer) introduce(ctx context.Context, places []place, replace bool) (known *peerpb.IntroduceResponse, err error) {
	err = n.ask(ctx, places, func(ctx context.Context, url string) error {
		if err = n.Peer.CheckRelease(ctx, url); err == nil { // first, because a replacement changes the membership
			known, err = n.Peer.Introduce(ctx, url, n.URLs, replace)
		}
		return err
	})
	return known, err
}

// place is a URL at which there may be a member.
type place struct {
	url string
	// noClients says why it gave no client an answer, if it was asked.
	noClients error
}

func placesOf(urls []string) []place {
	places := make([]place, len(urls))
	for i, u := range urls {
		places[i].url = u
	}
	return places
}

// ask asks one member after the other, until one has an answer.
func (n *Newcomer) ask(ctx context.Context, places []place, question func(ctx context.Context, url string) error) error {
	var why error
	for _, p := range places {
		ctx, cancel := context.WithTimeout(ctx, answerTime)
		err := question(ctx, p.url)
		cancel()
		switch code := status.Code(err); {
		case err == nil:
			return nil
		case code == codes.InvalidArgument:
			return &WrongURL{text(err)}
		case code == codes.FailedPrecondition:
			return &Refused{text(err)}
		case code == codes.Aborted && why != nil:
		case needsRoot(err):
			why = fmt.Errorf("%s: %s", p.url, strings.Replace(text(err), addCommand(unknownName, n.URLs), addCommand(n.Name, n.URLs), 1))
		case p.noClients != nil && (code == codes.Unimplemented || text(p.noClients) == text(err)):
			why = fmt.Errorf("%s: %s", p.url, text(p.noClients))
		case p.noClients != nil:
			why = fmt.Errorf("%s: %s; when tried as a peer URL: %s", p.url, text(p.noClients), text(err))
		case code == codes.Unimplemented:
			why = fmt.Errorf("the server at %s does not accept join requests: it may be etcd", p.url)
		case transport.Near(p.url) && len(n.Addresses) > 0 && !slices.ContainsFunc(n.Addresses, transport.Near):
			why = fmt.Errorf("the cluster has a member at %s, which is reachable only from that member's machine: "+
				"restart that member with another --listen-peer-urls, and update its peer URL with `quorumctl member update`", p.url)
		default:
			why = fmt.Errorf("%s: %s", p.url, text(err))
		}
	}
	if why == nil {
		return errors.New("there is no other member to contact")
	}
	return why
}

// members returns where members may be asked. All addresses are tried at the same time, and the first that knows the members is enough: at
// another one there may be nobody who ever answers.
func (n *Newcomer) members(ctx context.Context) []place {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	lists := make(chan []string, len(n.Addresses)) // one for each address, nil if it does not know
	silent := make([]place, len(n.Addresses))
	for i, address := range n.Addresses {
		go func() {
			urls, err := n.list(ctx, address)
			silent[i] = place{address, err} // it may be a peer URL
			lists <- urls
		}()
	}
	for range n.Addresses {
		if urls := <-lists; len(urls) > 0 {
			return placesOf(urls)
		}
	}
	return append(placesOf(n.Members), silent...)
}

// list asks for the peer URLs of all members, as a client.
func (n *Newcomer) list(ctx context.Context, address string) (urls []string, err error) {
	u, err := url.Parse(address)
	if err != nil {
		return nil, err
	}
	target, security := "passthrough:///"+u.Host, insecure.NewCredentials()
	if strings.HasPrefix(u.Scheme, "unix") {
		target = "unix:" + u.Host + u.Path
	}
	if strings.HasSuffix(u.Scheme, "s") {
		if n.ClientTLS == nil {
			return nil, errors.New("the URL uses TLS, but this member has no certificate for client connections: set --cert-file")
		}
		security = revocable.Credentials(n.ClientTLS(u.Hostname()), n.ClientRevocations)
	}
	conn, err := grpc.NewClient(target, grpc.WithTransportCredentials(security), grpc.WithDisableServiceConfig())
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	ctx, cancel := context.WithTimeout(ctx, answerTime)
	defer cancel()
	answer, err := pb.NewClusterClient(conn).MemberList(ctx, &pb.MemberListRequest{Linearizable: true})
	switch {
	case status.Code(err) == codes.Unimplemented:
		return []string{address}, nil // members speak there
	case errors.Is(err, rpctypes.ErrGRPCUserEmpty):
		return nil, errors.New("authentication is enabled, and a joining member has no password: " +
			"set --join to a peer URL instead of a client URL")
	}
	for _, m := range answer.GetMembers() {
		urls = append(urls, m.PeerURLs...)
	}
	return urls, err
}

// insist repeats a step until it succeeds, or cannot, or patience has ended. Each new reason to wait is logged.
func (n *Newcomer) insist(ctx context.Context, step func(context.Context) error) error {
	var end <-chan time.Time // never comes
	if !n.Patient {
		end = time.After(patience)
	}
	for said := ""; ; {
		err := step(ctx)
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		if err == nil || errors.As(err, new(*Refused)) || errors.As(err, new(*WrongURL)) && !n.Patient {
			return err
		}
		if err.Error() != said {
			said = err.Error()
			n.Logger.Warn("not a member yet", "reason", said)
		}
		select {
		case <-time.After(pause):
		case <-end:
			return fmt.Errorf("not a member after %v: %w", patience, err)
		case <-ctx.Done():
		}
	}
}

// Refused says why a newcomer cannot join. To ask again does not help.
type Refused struct{ why string }

func (r *Refused) Error() string { return r.why }

// WrongURL says why others do not reach a newcomer at a URL that it has named.
type WrongURL struct{ why string }

func (w *WrongURL) Error() string { return w.why }

// needsRoot reports whether a cluster with a quorum refused a newcomer because authentication is on and no member has its URLs.
func needsRoot(err error) bool { return strings.HasPrefix(text(err), onlyRootAdds) }

// text is what an error says, without what gRPC puts around it.
func text(err error) string {
	if status.Code(err) == codes.DeadlineExceeded || errors.Is(err, context.DeadlineExceeded) {
		return "no response"
	}
	said := status.Convert(err).Message()
	if _, inner, ok := strings.Cut(said, `desc = "`); ok {
		said = strings.TrimSuffix(inner, `"`)
	}
	return strings.TrimPrefix(strings.TrimPrefix(said, "transport: "), "Error while dialing: ")
}
