package takeover

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// probeTimeout bounds the requests to one peer URL.
const probeTimeout = 3 * time.Second

// Prober finds out what listens at a peer URL. [transport.Newcomer] is one.
type Prober interface {
	Probe(ctx context.Context, url string) (transport.Occupant, error)
}

// reply is the result of polling one peer.
type reply struct {
	peer apply.Member
	Status
	// member is the ID of a running QuorumKV member at the peer's URL, or 0.
	member uint64
	etcd   bool
	// account is the status report of a running member, or nil.
	account *peerpb.Account
	err     error // why the peer was not identified
}

// responded reports whether the peer has data and a running process. A process that waits to join a cluster does not count.
func (r reply) responded() bool {
	return r.etcd || r.member != 0 || r.Offer != nil || r.Decision != nil
}

// unidentified reports whether a process runs at the peer's URL, but could not say what it is.
func (r reply) unidentified() bool { return errors.Is(r.err, transport.ErrUnidentified) }

// silent reports whether the peer has accepted a connection, but has not responded in time.
func (r reply) silent() bool { return errors.Is(r.err, transport.ErrSilent) }

// mayBeMember reports whether a check against a second cluster must count the peer as running.
func (r reply) mayBeMember() bool { return r.responded() || r.unidentified() }

// UnidentifiedAdvice is the remedy for a refusal because of [transport.ErrUnidentified].
const UnidentifiedAdvice = "A member that cannot be queried may still serve clients: check the peer certificates, CA files and URL schemes " +
	"on both sides. If an unrelated process has that address now, stop it or block the address during this start"

// adviceFor returns UnidentifiedAdvice as a further sentence, if any of the replies needs it.
func adviceFor(replies ...reply) string {
	if slices.ContainsFunc(replies, reply.unidentified) {
		return ". " + UnidentifiedAdvice
	}
	return ""
}

// warnOfUnidentified logs the peers that a successful check could not query.
func (c Config) warnOfUnidentified(replies []reply) {
	for _, r := range replies {
		if r.unidentified() || r.silent() {
			c.Logger.Warn(r.String() + ". Make sure that it does not belong to another cluster with this cluster's data or clients")
		}
	}
}

// String says what the peer is doing, for logs and errors.
func (r reply) String() string {
	var state string
	switch {
	case r.Offer != nil:
		state = "is waiting for the takeover"
	case r.etcd:
		state = "still runs etcd"
	case r.responded():
		state = "runs QuorumKV"
	case r.unidentified():
		state = fmt.Sprintf("is %v", r.err)
	default:
		state = fmt.Sprintf("does not respond (%v)", r.err)
	}
	return fmt.Sprintf("%s at %s %s", nameOf(r.peer), strings.Join(r.peer.PeerURLs, ","), state)
}

func nameOf(m apply.Member) string {
	switch {
	case m.Name == "":
		return fmt.Sprintf("member %x", m.ID)
	case m.ID == 0:
		return display.Text(m.Name)
	}
	return fmt.Sprintf("%s (%x)", display.Text(m.Name), m.ID)
}

// poll asks all peers at the same time.
func poll(ctx context.Context, prober Prober, peers []apply.Member, timeout time.Duration) []reply {
	replies := make([]reply, len(peers))
	var polling sync.WaitGroup
	for i, peer := range peers {
		polling.Go(func() { replies[i] = ask(ctx, prober, peer, timeout) })
	}
	polling.Wait()
	return replies
}

// ask tries the URLs of a peer until one responds.
func ask(ctx context.Context, prober Prober, peer apply.Member, timeout time.Duration) reply {
	best := reply{peer: peer}
	for _, url := range peer.PeerURLs {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		found, err := prober.Probe(ctx, url)
		cancel()
		r := reply{peer: peer, member: found.Member, etcd: found.Etcd, account: found.Account, err: err}
		if len(found.Takeover) > 0 {
			if r.Status, err = decodeStatus(found.Takeover); err != nil {
				r.err = fmt.Errorf("%w: %w", transport.ErrUnidentified, err)
			}
		}
		if r.responded() {
			return r
		}
		if r.unidentified() || !best.unidentified() && !best.silent() {
			best = r
		}
	}
	return best
}
