// Package admission decides which run of a member is listened to.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// A vote and an acknowledgement count because the member that gave them will not forget them. A member whose data directory
// was wiped, copied or brought back from a backup has forgotten, so its peers remember for it: nothing that a run of a
// member says is listened to before that run is admitted, and which run that was is durable first. From then on no
// other directory, no older run and no second one from a copy is listened to under that member's id.
//
// What is not durable, and ends with this process, is what each member said that it has promised. A run that has
// less was robbed by its disk, or is a copy. That it was refused is durable again.
//
// A run is identified by the incarnation (a UUID that is created with the data directory), the boot epoch (a durable counter of starts) and
// a random nonce. In the handshake, each side sends these values, the nonces of the last 64 runs of its directory, and the term and last
// index that it found on disk. A member rejects a different incarnation, an older epoch, a run whose list lacks the nonce of the last
// admitted run, and any run that descends from a rejected one. A member that knows its WAL to be corrupt reports no last index, and is
// repaired instead.
package admission

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Config describes the door of one member.
type Config struct {
	FS     env.FS
	Lane   env.Lane // has all writes to the file
	Logger hclog.Logger
	// Newcomer says that this member has never had a state. Until it has, it may have met the wrong directory of another member first, so
	// nobody is refused for good.
	Newcomer bool
	// Admitted is called on the loop when another run of a member may speak for it, and Failed when the disk fails.
	Admitted func(member uint64)
	Failed   func(error)
}

// Door knows the runs of the other members. Its methods run on the member's loop.
type Door struct {
	cfg     Config
	hello   peerpb.Hello   // of this run
	file    *wal.PeersFile // owned by the lane
	met     map[uint64]wal.Peer
	told    map[uint64]told
	hellos  map[uint64]peerpb.Hello // the latest that was accepted from each member
	roster  *apply.Roster           // who belongs to the cluster, as far as the state says it
	gone    []uint64                // members whose removal is settled, in order of ids: nobody needs their votes any more
	saving  bool
	waiting []func() // for the end of a save, oldest first
	stopped error    // why no more is admitted
}

// told is the most that a member said it has on its disk.
type told struct {
	term    uint64
	ack     uint64 // the last entry that it acknowledged
	ackTerm uint64 // to the leader of this term
}

// Open reads which runs this member has met, and enters its own, which says hello to the others with all but its Runs.
func Open(c Config, hello peerpb.Hello) (*Door, error) {
	d := &Door{
		cfg: c, hello: hello, met: map[uint64]wal.Peer{}, told: map[uint64]told{}, hellos: map[uint64]peerpb.Hello{}, roster: &apply.Roster{},
	}
	var peers wal.Peers
	lost := false
	err := ballast.Spend(c.FS, func() (err error) {
		d.file, peers, err = wal.OpenPeers(c.FS)
		if errors.Is(err, wal.ErrPeersLost) {
			// One of many members that remember: that it forgot does no harm unless another member is wiped before it meets this one.
			c.Logger.Warn("the list of known peers is unreadable: starting with an empty list", "error", err)
			lost = true
			d.file, peers, err = wal.CreatePeers(c.FS)
		}
		return err
	})
	if err != nil {
		return nil, fmt.Errorf("open the list of known peers: %w", err)
	}
	for _, p := range peers.Met {
		d.met[p.Member] = p
	}
	var runs []uint64
	if !lost {
		runs = ownRuns(peers, hello.Epoch)
	}
	runs = append(runs, hello.Nonce)
	d.hello.Runs = runs[max(0, len(runs)-wal.MaxRuns):]
	if err := ballast.Spend(c.FS, func() error { return d.file.Save(d.listWith(nil)) }); err != nil {
		return nil, errors.Join(err, d.file.Close())
	}
	return d, nil
}

// ownRuns are the nonces of the runs before the one of that epoch. Those that are not in the file ended before they had one.
func ownRuns(p wal.Peers, epoch uint64) []uint64 {
	if p.Epoch >= epoch { // the disk took the epoch back: whoever met the run of then will tell the difference
		return p.Runs[:len(p.Runs)-int(min(p.Epoch-epoch+1, uint64(len(p.Runs))))]
	}
	return append(p.Runs, make([]uint64, min(epoch-p.Epoch-1, wal.MaxRuns))...)
}

// listWith is what the file shall hold with one more peer, unless it is nil.
func (d *Door) listWith(p *wal.Peer) wal.Peers {
	peers := wal.Peers{Epoch: d.hello.Epoch, Runs: d.hello.Runs}
	for _, id := range slices.Sorted(maps.Keys(d.met)) {
		if p == nil || id != p.Member {
			peers.Met = append(peers.Met, d.met[id])
		}
	}
	if p != nil {
		peers.Met = append(peers.Met, *p)
	}
	return peers
}

// Know tells the door who belongs to the cluster.
func (d *Door) Know(r *apply.Roster) {
	d.roster, d.cfg.Newcomer = r, false
	if r.Settled {
		d.gone = r.Removed
	}
	for _, id := range d.gone {
		delete(d.told, id)
		delete(d.hellos, id)
	}
}

// Forget drops the runs of members whose removal is durable: there is room for so many others only.
func (d *Door) Forget(removed []uint64) {
	for _, id := range removed {
		delete(d.met, id)
	}
}

// Level is the highest level of the replicated state that a member understands, as far as it has said so: 0 until it has connected.
func (d *Door) Level(member uint64) int { return d.hellos[member].Level }

// Announced returns a member's latest hello, and whether the member has connected since this process started.
func (d *Door) Announced(member uint64) (h peerpb.Hello, ok bool) {
	h, ok = d.hellos[member]
	return h, ok
}

// Met returns the data directory that speaks for a member.
func (d *Door) Met(member uint64) (incarnation [16]byte, ok bool) {
	p, ok := d.known(member)
	return p.Incarnation, ok
}

// known is what a run of a member is held against. The state has the last word on which directory speaks for a member: it has asked them
// all. From one that this member has not met any run will do.
func (d *Door) known(member uint64) (p wal.Peer, ok bool) {
	p, ok = d.met[member]
	seat, _ := d.roster.Seat(member)
	if seat.Incarnation != [16]byte{} && p.Incarnation != seat.Incarnation {
		return wal.Peer{Member: member, Incarnation: seat.Incarnation}, true
	}
	return p, ok
}

// Hello is what this run says of itself to peers.
func (d *Door) Hello() peerpb.Hello { return d.hello }

// Admit decides whether a run may speak for a member, and calls done on the loop: with nil once it may, which is durable
// then; with a [peerpb.Refusal] if it never may; with another error if it may try again.
func (d *Door) Admit(member uint64, h peerpb.Hello, done func(error)) {
	switch {
	case d.stopped != nil:
		done(d.stopped)
	case d.saving:
		d.waiting = append(d.waiting, func() { d.Admit(member, h, done) })
	default:
		p, _ := d.known(member)
		err := d.judge(member, h)
		if err == nil {
			d.hellos[member] = h
		}
		switch {
		case errors.Is(err, errForgetful) && p.Refused != h.Nonce:
			p.Refused = h.Nonce
			d.meet(p, func(saved error) { done(cmp.Or(saved, d.refusal(err))) })
		case err != nil || d.Speaks(member, h.Boot):
			done(d.refusal(err))
		default:
			p.Member, p.Incarnation, p.Epoch, p.Nonce = member, h.Incarnation, h.Epoch, h.Nonce
			d.meet(p, func(err error) {
				d.cfg.Admitted(member)
				done(err)
			})
		}
	}
}

// Speaks tells whether that run is the one that speaks for the member.
func (d *Door) Speaks(member uint64, b peerpb.Boot) bool {
	p, ok := d.known(member)
	return ok && p.Incarnation == b.Incarnation && p.Epoch == b.Epoch && p.Nonce == b.Nonce
}

// NotThisMember says what to do with a data directory that has forgotten what its member promised.
const NotThisMember = "this member must not rejoin under the same ID, because it could vote twice in one term. Keep it stopped; " +
	"the other members continue as long as they have a quorum. To replace it, start it with an empty data directory and --join " +
	"URL-OF-ANOTHER-MEMBER --replace"

const (
	replaceMember  = "move this data directory aside and start once with --join URL-OF-ANOTHER-MEMBER --replace"
	recoverCluster = "If a majority is refused, as after reverting all machines to snapshots, run `quorumctl recover DATA-DIR --plan`"
)

// What a run is refused for, with what is to be done. All are for good.
var (
	errWiped = errors.New("the data directory was wiped or replaced. Start the member with its old data directory. If that is lost, " +
		replaceMember + ". Until then, keep it stopped")
	errCopy = errors.New("there are two copies of the directory. Stop both, keep the one that ran last, and start the member on it. If that " +
		"one is lost or refused too, " + replaceMember + ". " + recoverCluster)
	errForgetful = errors.New("its disk lost synced data, or the directory is an old copy. To replace the member, " + replaceMember +
		". A newer copy works only if no peer has accepted this one. " + recoverCluster)
	errFull = errors.New("the list of known peers is full")
	errOld  = errors.New("upgrade it")

	errRemoved = errors.New("the member was removed from the cluster; to add it again, " +
		"join it as a new member with an empty data directory")
)

// refusal is err as whoever called shall get it.
func (d *Door) refusal(err error) error {
	if err == nil || d.cfg.Newcomer || errors.Is(err, errFull) || errors.Is(err, errOld) {
		return err
	}
	if errors.Is(err, errRemoved) {
		return peerpb.Removed(err.Error())
	}
	return peerpb.Refusal(err.Error())
}

// newTo is what the state has, and a build does not know that only knows an earlier level of it.
func newTo(level int) string {
	switch level {
	case 0:
		return "membership changes, which this cluster has used"
	case 1:
		return "users and roles, which this cluster has used"
	}
	return "compression, which is enabled in this cluster"
}

// judge says why a run may not speak for a member.
func (d *Door) judge(member uint64, h peerpb.Hello) error {
	p, met := d.known(member)
	t := d.told[member]
	_, gone := slices.BinarySearch(d.gone, member)
	switch {
	case gone:
		return errRemoved
	case h.Level < d.roster.Level:
		return fmt.Errorf("member %x runs a version that does not support %s: %w", member, newTo(h.Level), errOld)
	case !met && len(d.met) == wal.MaxPeers:
		return fmt.Errorf("this member already knows %d peers: %w", len(d.met), errFull)
	case !met:
		return nil
	case d.Speaks(member, h.Boot): // it says the same as when it was admitted, and has promised more since
		return nil
	case p.Incarnation != h.Incarnation:
		return fmt.Errorf("%w (member %x connected with data directory %x, but is known with data directory %x)",
			errWiped, member, h.Incarnation,
			p.Incarnation)
	case p.Refused != 0 && slices.Contains(h.Runs, p.Refused):
		return fmt.Errorf("%w (member %x connected with a data directory that was refused earlier for losing synced data)",
			errForgetful, member)
	case h.Epoch < p.Epoch:
		return fmt.Errorf("%w (member %x connected with start number %d of its data directory, but start number %d was already seen)",
			errCopy, member,
			h.Epoch, p.Epoch)
	case !descends(h, p):
		return fmt.Errorf("%w (member %x connected with start number %d of its data directory, which has no record of the previously "+
			"seen start number %d)",
			errCopy, member, h.Epoch, p.Epoch)
	case h.Term < t.term:
		return fmt.Errorf("%w (member %x voted or acknowledged entries in term %d, but connected with term %d)", errForgetful,
			member, t.term, h.Term)
	case h.Term == t.ackTerm && h.Last < t.ack && !h.Repairing:
		return fmt.Errorf("%w (member %x acknowledged entries up to index %d in term %d, but connected with a log that ends at index %d)",
			errForgetful, member, t.ack, t.ackTerm, h.Last)
	}
	return nil
}

// descends tells whether a run of the same data directory, not an older one, comes from the one that was met. A copy of the
// directory that was made before has other runs since, however often it was started. What is too long ago is believed.
func descends(h peerpb.Hello, p wal.Peer) bool {
	ago := h.Epoch - p.Epoch
	return ago >= uint64(len(h.Runs)) || h.Runs[uint64(len(h.Runs))-1-ago] == p.Nonce
}

// meet makes durable which run speaks for a member.
func (d *Door) meet(p wal.Peer, done func(error)) {
	d.saving = true
	list := d.listWith(&p)
	d.cfg.Lane.Do(func() error {
		return ballast.Spend(d.cfg.FS, func() error { return d.file.Save(list) })
	}, func(err error) {
		d.saving = false
		if d.stopped != nil {
			err = d.stopped
		}
		switch {
		case err == nil:
			d.met[p.Member] = p
		case !errors.Is(err, env.ErrNoSpace) && d.stopped == nil:
			d.cfg.Failed(err)
		}
		done(err)
		waiting := d.waiting
		d.waiting = nil
		for _, f := range waiting { // those behind one that saves again wait again, in the same order
			f()
		}
	})
}

// TakeNote remembers what a member says it has on its disk. Only these messages wait for their sender's disk.
func (d *Door) TakeNote(from uint64, m *raftpb.Message) {
	if k := m.GetType(); k != raftpb.MsgAppResp && k != raftpb.MsgVoteResp {
		return
	}
	t := d.told[from]
	t.term = max(t.term, m.GetTerm())
	if m.GetType() == raftpb.MsgAppResp && !m.GetReject() && m.GetTerm() >= t.ackTerm {
		if m.GetTerm() > t.ackTerm {
			t.ackTerm, t.ack = m.GetTerm(), 0
		}
		t.ack = max(t.ack, m.GetIndex())
	}
	d.told[from] = t
}

// Stop admits nobody any more: everybody who asks gets that error.
func (d *Door) Stop(why error) { d.stopped = why }

// Close closes the file, on the lane, and then calls done.
func (d *Door) Close(done func(error)) { d.cfg.Lane.Do(d.file.Close, done) }
