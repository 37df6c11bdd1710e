package sim

import (
	"errors"
	"math/rand/v2"
	"slices"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// network carries messages between nodes. Every message is encoded when sent and decoded when delivered, as on a wire,
// so no two nodes ever share memory.
type network struct {
	w   *world
	rng *rand.Rand
	// cut says of a link that nothing gets through; clogged until when nothing does, but then all at once.
	cut     map[link]bool
	clogged map[link]time.Duration
	noticed map[link]bool // links of which a node is about to hear that messages get lost
	// lose tells which messages get lost in a trial, nil if none do.
	lose func(link, *peerpb.Message) bool
	// narrow makes the chunks of snapshots queue for a slow link in a trial.
	narrow narrowLink
	// transit returns the additional delay of a message in a trial. It may be nil.
	transit func(link, *peerpb.Message) time.Duration
	// constant replaces the random delay of messages in a trial, unless it is 0.
	constant time.Duration
	// congested is the node whose messages queue for congestionDelay in a trial, or 0.
	congested  uint64
	pingsStuck bool // the pings of that node get no response
	// dropUntil says until when a link loses the messages of one type in the first phase.
	dropUntil map[flow]time.Duration
	lastDrop  time.Duration // the latest time in dropUntil
	// observe sees each Raft message that is sent in the first phase. It may be nil.
	observe func(*node, *raftpb.Message)
}

// link is one direction between two nodes, by their ids.
type link struct{ from, to uint64 }

func newNetwork(w *world, rng *rand.Rand) *network {
	return &network{
		w: w, rng: rng, cut: map[link]bool{}, clogged: map[link]time.Duration{}, noticed: map[link]bool{}, dropUntil: map[flow]time.Duration{},
	}
}

func (n *network) send(sender *node, to uint64, m *peerpb.Message) {
	l, urls := link{sender.id, to}, sender.peers.of(to)
	if len(urls) == 0 {
		return // the transport drops what is for a peer that it does not know
	}
	m = n.cutPiece(m)
	b, err := transport.Encode(m)
	if err != nil {
		panic(err)
	}
	n.w.check.sent(sender, m)
	n.w.votes.sent(m)
	n.w.check.quorum.sent(sender, m)
	if !n.w.check.tellsOn(sender, m) {
		return
	}
	if n.lose != nil && n.lose(l, m) {
		return
	}
	e := envelope{link: l, urls: urls, url: sender.url, sender: sender, life: sender.life, hello: sender.raft.Hello(), data: b}
	e.reached = sender.met[to]
	deliver := func() { n.deliver(e) }
	if !n.w.faulty {
		delay := n.delay() + n.congestion(l) + n.narrow.transit(m, n.w.queue.now)
		if n.transit != nil {
			delay += n.transit(l, m)
		}
		n.w.queue.after(delay, deliver)
		return
	}
	sender.steps.sent(m.GetRaft())
	if n.observe != nil {
		n.observe(sender, m.GetRaft())
	}
	if n.drops(l, m) {
		return
	}
	copies := 1
	if n.rng.Float64() < n.w.opt.Loss && !n.w.quiet() {
		copies = 0
	}
	if n.w.opt.Garble > 0 && n.garbled(l, m, b) {
		copies = 0
	}
	if n.rng.Float64() < n.w.opt.Duplicate {
		copies++
		n.w.count.Duplicates++
	}
	n.clogCandidate(l, m.GetRaft())
	clog := n.clogged[l]
	for range copies {
		n.w.queue.at(max(clog, n.w.queue.now+n.delay()), deliver)
	}
	if n.rng.Float64() < n.w.opt.Replay {
		n.w.count.Duplicates++
		n.w.queue.after(exponential(n.rng, 3*time.Second), deliver)
	}
}

func (n *network) delay() time.Duration {
	if n.constant > 0 {
		return n.constant
	}
	return exponential(n.rng, n.w.opt.DelayMean) + 50*time.Microsecond
}

// envelope is a message on its way.
type envelope struct {
	link
	urls    []string // where the sender looks for its target
	url     string   // where the sender listens
	sender  *node
	life    int          // of the sender
	hello   peerpb.Hello // what the sender's process says of itself when it connects
	reached int          // the life of the target that the sender was connected to; 0 if to none
	data    []byte       // nil if only a stream is opened
}

// deliver hands a message to its target if the link is up at that moment and the target is alive. As in the transport's
// handshake, the sender has a say in who its target is first, and then the target in who speaks.
func (n *network) deliver(e envelope) {
	target := n.w.node(e.to)
	if n.cut[e.link] || target == nil || target.raft == nil || !slices.Contains(e.urls, target.url) {
		if e.data != nil {
			n.lost(e.link)
		}
		return
	}
	if target.paused {
		target.keepInSocket(func() { n.deliver(e) })
		return
	}
	sender, life := e.sender, target.life
	switch {
	case sender.keepsStream(e.to, life):
		n.receive(e, target)
	case sender.life == e.life && sender.raft != nil && !sender.paused:
		sender.guard(func() {
			sender.raft.Admit(target.id, target.raft.Hello(), func(err error) {
				// A node that stops completes no handshake, but its open streams deliver what it has sent.
				hadStream := errors.Is(err, raftnode.ErrStopped) && (e.reached == life || sender.met[e.to] == life)
				if (err == nil || hadStream) && target.life == life {
					sender.met[e.to] = life
					n.receive(e, target)
				}
			})
		})
	case e.reached == life && e.life >= sender.silenced: // what it sent when it was alive
		n.receive(e, target)
	}
}

func (n *network) receive(e envelope, target *node) {
	if e.data == nil {
		n.admit(e, target, func(error) {})
		return
	}
	m := &peerpb.Message{}
	if err := transport.Decode(e.data, m); err != nil {
		panic(err)
	}
	if err := transport.Check(m, e.from, e.to); err != nil {
		n.w.violation("node %d sent what the transport refuses: %v", e.from, err)
		return
	}
	size := uint64(len(e.data))
	if c := m.GetSnapshotChunk(); c != nil && !n.w.piece(e.sender, target, c) {
		return
	}
	if m.GetSnapshotChunk() != nil || m.GetSnapshotFailed() != nil {
		size = 0 // bbolt's file, see cutPiece, or how long it is, in words
	}
	n.w.trace.event(n.w.queue.now, e.to, "receive "+describe(m), m.GetFrom(), size)
	target.steps.received(m.GetRaft())
	receiver := target.raft
	n.admit(e, target, func(error) { receiver.Receive(e.hello.Boot, m) }) // which looks for itself
}

// admit lets a node decide whether it listens to a process that has called it.
func (n *network) admit(e envelope, target *node, then func(error)) {
	target.guard(func() {
		if target.keepsStream(e.from, e.life) {
			then(nil)
			return
		}
		seen := n.w.check.members.admits(target, e.from)
		target.raft.Admit(e.from, e.hello, func(err error) {
			seen(err)
			var refusal peerpb.Refusal
			if errors.As(err, &refusal) {
				n.disown(e, err)
			}
			if err == nil {
				target.peers.callers[e.from] = e.url
			}
			if err != nil && n.w.opt.MemberChanges && e.sender.life == e.life {
				delete(e.sender.met, e.to) // the stream ends
			}
			then(err)
		})
	})
}

// keepsStream reports whether a node that cannot admit any peer now still has a stream with a peer's process. This network repeats the
// handshake for each message, whereas the transport needs one only for a new stream.
func (n *node) keepsStream(peer uint64, life int) bool {
	return n.hangs(peersLane) && n.met[peer] == life
}

// disown tells a process that a peer does not take it for who it says it is, if it is still there to hear it.
func (n *network) disown(e envelope, why error) {
	sender := e.sender
	n.w.queue.after(n.delay(), func() {
		if sender.life == e.life && sender.raft != nil && !n.cut[link{e.to, e.from}] {
			sender.living(e.life, func() { sender.raft.Disowned(e.to, why) })()
		}
	})
}

// lost lets a node hear, a moment later and once for all that got lost until then, that it does not reach a peer: as the
// transport does when a connection breaks. What is lost on a link that stands goes unnoticed.
func (n *network) lost(l link) {
	node := n.w.node(l.from)
	if node == nil || node.raft == nil || n.noticed[l] {
		return
	}
	n.noticed[l] = true
	hear := node.living(node.life, func() { node.raft.PeerUnreachable(l.to) })
	n.w.queue.after(noticeLoss, func() {
		delete(n.noticed, l)
		hear()
	})
}

// gone lets a node hear, a moment later, that nobody listens any more where another one was. That is so when its process has
// ended, and looks so when a firewall refuses connections on a link that is cut.
func (n *network) gone(l link) {
	node, peer := n.w.node(l.from), n.w.node(l.to)
	if node == nil || peer == nil || node.raft == nil || len(node.peers.of(l.to)) == 0 { // one may have left for good
		return
	}
	life := peer.life
	hear := node.living(node.life, func() {
		n.w.count.Gone++
		node.raft.PeerGone(l.to)
	})
	n.w.queue.after(time.Duration(n.rng.Int64N(int64(noticeLoss))), func() {
		ended := peer.life == life && peer.raft == nil
		if n.cut[l] && n.w.opt.CutsRefuse || ended && !n.cut[l] {
			hear()
		}
	})
}

// noticeLoss is how long the transport takes to notice.
const noticeLoss = 100 * time.Millisecond

func describe(m *peerpb.Message) string {
	switch b := m.GetBody().(type) {
	case *peerpb.Message_Raft:
		return b.Raft.GetType().String()
	case *peerpb.Message_Forward:
		return "Forward"
	case *peerpb.Message_ForwardRefused:
		return "ForwardRefused"
	case *peerpb.Message_SnapshotFetch:
		return "SnapshotFetch"
	case *peerpb.Message_SnapshotChunk:
		return "SnapshotChunk"
	case *peerpb.Message_SnapshotFailed:
		return "SnapshotFailed"
	case *peerpb.Message_LeaseRenew:
		return "LeaseRenew"
	case *peerpb.Message_LeaseRenewed:
		return "LeaseRenewed"
	case *peerpb.Message_LeaseRound:
		return "LeaseRound"
	case *peerpb.Message_LeaseRoundAck:
		return "LeaseRoundAck"
	case *peerpb.Message_LeaseSurvey:
		return "LeaseSurvey"
	case *peerpb.Message_LeaseTable:
		return "LeaseTable"
	case *peerpb.Message_LogFetch:
		return "LogFetch"
	case *peerpb.Message_LogPiece:
		return "LogPiece"
	case *peerpb.Message_Committed:
		return "Committed"
	}
	return "unknown"
}

// isolateCore cuts every link that does not join two nodes of the core.
func (n *network) isolateCore() {
	for _, a := range n.w.nodes {
		for _, b := range n.w.nodes {
			if a != b && !(a.core && b.core) {
				n.cut[link{a.id, b.id}] = true
			}
		}
	}
}

// isolate cuts every link of a node.
func (n *network) isolate(a *node) {
	for _, b := range n.w.nodes {
		if a != b {
			n.cut[link{a.id, b.id}], n.cut[link{b.id, a.id}] = true, true
		}
	}
}

// connect restores both directions between two nodes.
func (n *network) connect(a, b *node) {
	delete(n.cut, link{a.id, b.id})
	delete(n.cut, link{b.id, a.id})
}

// linksOf returns the links from and to a node.
func (n *network) linksOf(a *node) (links []link) {
	for _, b := range n.w.nodes {
		if a != b {
			links = append(links, link{a.id, b.id}, link{b.id, a.id})
		}
	}
	return links
}

// someLinksOf draws the incoming links of a node, its outgoing links, both, or a random subset.
func (n *network) someLinksOf(a *node) []link {
	return slices.DeleteFunc(n.linksOf(a), pick(n.rng, []func(link) bool{
		func(l link) bool { return l.from == a.id },
		func(l link) bool { return l.to == a.id },
		func(link) bool { return false },
		func(link) bool { return n.rng.IntN(2) == 0 },
	}))
}

func (n *network) heal() {
	clear(n.cut)
	clear(n.clogged)
}
