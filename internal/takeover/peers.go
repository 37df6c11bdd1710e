package takeover

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"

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
	err     error // why nothing responded
}

// responded reports whether the peer has data and a running process. A process that waits to join a cluster does not count.
func (r reply) responded() bool {
	return r.etcd || r.member != 0 || r.Offer != nil || r.Decision != nil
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
		return m.Name
	}
	return fmt.Sprintf("%s (%x)", m.Name, m.ID)
}

// poll asks all peers at the same time.
func poll(ctx context.Context, prober Prober, peers []apply.Member) []reply {
	replies := make([]reply, len(peers))
	var polling sync.WaitGroup
	for i, peer := range peers {
		polling.Go(func() { replies[i] = ask(ctx, prober, peer) })
	}
	polling.Wait()
	return replies
}

// ask tries the URLs of a peer until one responds.
func ask(ctx context.Context, prober Prober, peer apply.Member) reply {
	r := reply{peer: peer}
	for _, url := range peer.PeerURLs {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		found, err := prober.Probe(ctx, url)
		cancel()
		r = reply{peer: peer, member: found.Member, etcd: found.Etcd, account: found.Account, err: err}
		if len(found.Takeover) > 0 {
			r.Status, r.err = decodeStatus(found.Takeover)
		}
		if r.responded() {
			break
		}
	}
	return r
}
