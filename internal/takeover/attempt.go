package takeover

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
)

// Files in datadir.NewMember, and later in datadir.Member.
const (
	offerFile = "offer"
	// convertedFile exists if the state is complete.
	convertedFile = "converted"
	// unusedState is the state of a member that follows another one's decision. It is deleted only after the switch, because it may be
	// the member's only data.
	unusedState  = datadir.State + ".unused"
	decisionFile = "takeover"
	// forcedFile exists if the last start had --force-new-cluster.
	forcedFile = "forced"
)

// source is the data that a member offers.
type source interface {
	// offer returns everything but the incarnation.
	offer() Offer
	// term is the highest term that the member has seen.
	term() uint64
	// has reports whether the log has an entry with that checksum.
	has(p Position, sum uint32) bool
	// keepsAccessAfter is [etcddir.Dir.KeepsAccessAfter].
	keepsAccessAfter(index uint64) bool
	// convert writes a durable state that belongs to no cluster yet.
	convert(to env.FS) error
	// describe returns the Content and Bytes of the member's Status.
	describe() (*etcddir.Content, int64)
	// leaseCheckpoints returns the LeaseCheckpoints of the member's Decision.
	leaseCheckpoints() (map[int64]int64, error)
	// checkSpace fails unless the member has the space for a state of that size.
	checkSpace(bytes int64) error
}

// disk is a member's data directory during a takeover.
type disk struct {
	data env.FS
	// separateWAL is etcd's WAL directory if that may be on another file system, and otherwise nil.
	separateWAL env.FS
	// member returns the member's files below a directory of data.
	member func(dir string) env.FS
	// claim gives a converted state to a cluster. It may be repeated.
	claim func(to env.FS, c founding.Cluster) (founding.Base, error)
	rand  *rand.Rand
}

// undo returns the directory to where it was before an interrupted switch, and returns the stored offer, if any.
func (d disk) undo() (*Offer, error) {
	work := d.member(datadir.NewMember)
	stored, err := load[Offer](work, offerFile)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !stored.Staged {
		if err := newEtcdFiles(d.data, d.separateWAL, stored.Incarnation).putBack(); err != nil {
			return nil, fmt.Errorf("undo an interrupted takeover: %w", err)
		}
	}
	if err := moveTree(work, unusedState, datadir.State); err != nil {
		return nil, err
	}
	return &stored, nil
}

// attempt is one member's part in a takeover, from its offer to its switch. It is deterministic: its caller polls the peers.
type attempt struct {
	disk
	source    source
	work      env.FS // datadir.NewMember
	offer     Offer
	converted bool
	// refusal is set while this member is the winner and does not accept the offers.
	refusal string
	// reason and accepted are Waiting and Accepted of the member's Status.
	reason   string
	accepted []uint64
	// publish is called before a step that takes long.
	publish func(Status)
}

// begin stores the member's offer. stored is the result of undo.
func (d disk) begin(s source, stored *Offer) (*attempt, error) {
	a := &attempt{disk: d, source: s, work: d.member(datadir.NewMember), offer: s.offer(), publish: func(Status) {}}
	a.reason = "this member is polling the other voters"
	if stored != nil && stored.sameData(a.offer) {
		a.offer = *stored
		return a, a.resume()
	}
	if err := d.discard(); err != nil {
		return nil, err
	}
	if err := env.MakeDir(d.data, datadir.NewMember); err != nil {
		return nil, err
	}
	a.offer.Incarnation = d.rand.Uint64()
	return a, env.WriteFile(a.work, offerFile, encode(a.offer))
}

// discard removes datadir.NewMember. The offer goes first, because the other files are trusted while it exists.
func (d disk) discard() error {
	if err := remove(d.data, path.Join(datadir.NewMember, offerFile)); err != nil {
		return err
	}
	return env.RemoveAll(d.data, datadir.NewMember)
}

// resume deletes what an earlier process has written, except the offer and a finished conversion.
func (a *attempt) resume() error {
	names, err := a.work.List("")
	if err != nil {
		return err
	}
	a.converted = slices.Contains(names, convertedFile)
	for _, name := range names {
		if name == offerFile || a.converted && (name == convertedFile || name == datadir.State) {
			continue
		}
		if err := env.RemoveAll(a.work, name); err != nil {
			return err
		}
	}
	return a.work.SyncDir("")
}

func (a *attempt) status() Status {
	s := Status{Offer: &a.offer, Refusal: a.refusal, Waiting: a.reason, Accepted: a.accepted}
	s.Content, s.Bytes = a.source.describe()
	return s
}

// waiting is the error of a step that may succeed later, when the peers have changed.
type waiting struct {
	error
	// conflict is set if an operator has to do more than start the other members.
	conflict bool
}

// errPollAgain follows a conversion, which may have taken long enough for an offer to change.
var errPollAgain = errors.New("the offers have to be polled again")

// step acts on one poll of all other voters. It returns nil when the directory has been switched.
func (a *attempt) step(replies []reply) (err error) {
	a.refusal, a.accepted = "", nil
	defer func() {
		if w, ok := errors.AsType[waiting](err); ok {
			a.reason = w.Error()
		}
	}()
	decision, err := findDecision(a.offer, replies)
	if err != nil {
		return err
	}
	if decision != nil {
		return a.follow(*decision)
	}
	offers, err := collectOffers(a.offer, replies)
	if err != nil {
		return waiting{error: err}
	}
	if err := checkOffers(a.offer, offers); err != nil {
		return waiting{error: err, conflict: true}
	}
	if winner := winnerOf(offers).MemberID; winner != a.offer.MemberID {
		return a.waitFor(winner, offers, replies)
	}
	own := reply{peer: a.offer.voter(a.offer.MemberID), Status: a.status()}
	if err := cmp.Or(checkHistory(a.offer, offers, a.source.has), checkContent(append([]reply{own}, replies...)),
		checkAccessHashes(own, replies, a.source.keepsAccessAfter)); err != nil {
		a.refusal = err.Error()
		return waiting{error: err, conflict: true}
	}
	if !a.converted {
		if err := a.convert(); err != nil {
			return err
		}
		return errPollAgain
	}
	for _, r := range replies {
		if r.Waiting != "" && !slices.Equal(r.Accepted, incarnations(offers)) { // an earlier release confirms nothing
			return waiting{error: fmt.Errorf("%s is not ready to switch: %s", nameOf(r.peer), r.Waiting)}
		}
	}
	return a.lead(newDecision(a.offer, a.offer.Voters, offers))
}

func incarnations(offers []Offer) (list []uint64) {
	for _, o := range offers {
		list = append(list, o.Incarnation)
	}
	return list
}

// waitFor accepts the offers if this member can follow the winner.
func (a *attempt) waitFor(winner uint64, offers []Offer, replies []reply) error {
	r := replies[slices.IndexFunc(replies, func(r reply) bool { return r.peer.ID == winner })]
	if err := a.source.checkSpace(r.Bytes); err != nil {
		return waiting{error: err, conflict: true}
	}
	a.accepted = incarnations(offers)
	if r.Refusal != "" {
		return waiting{error: errors.New(r.Refusal), conflict: true}
	}
	return waiting{error: fmt.Errorf("all voters have offered their data, and %s is converting its data or waiting for another voter", nameOf(r.peer))}
}

// decideAlone switches to a cluster of this member only.
func (a *attempt) decideAlone(self apply.Member, forced bool) error {
	if !a.converted {
		if err := a.convert(); err != nil {
			return err
		}
	}
	d := newDecision(a.offer, []apply.Member{self}, []Offer{a.offer})
	d.Forced = forced
	return a.lead(d)
}

func (a *attempt) convert() error {
	a.reason = "this member is converting etcd's data"
	a.publish(a.status())
	if err := a.source.convert(a.work); err != nil {
		return errors.Join(err, env.RemoveAll(a.work, datadir.State))
	}
	if err := a.work.SyncDir(""); err != nil {
		return err
	}
	a.converted = true
	return env.WriteFile(a.work, convertedFile, nil)
}

// lead switches the winner.
func (a *attempt) lead(d Decision) (err error) {
	if !d.Forced { // a forced member may lack the entries of renewals
		if d.LeaseCheckpoints, err = a.source.leaseCheckpoints(); err != nil {
			return err
		}
	}
	base, err := a.claim(a.work, d.cluster())
	if err != nil {
		return err
	}
	d.Base, d.Level = Position{Term: base.Term, Index: base.Index}, base.Level
	return a.commit(d)
}

// follow switches a member that will fetch the winner's state.
func (a *attempt) follow(d Decision) error {
	if a.converted {
		if err := moveTree(a.work, datadir.State, unusedState); err != nil {
			return err
		}
	}
	return a.commit(d)
}

// commit completes the member's files, sets etcd's aside, and then makes the former current with one rename. If it fails before that
// rename, it puts etcd's files back. After the rename there is no offer in datadir.NewMember, so undo does nothing.
func (a *attempt) commit(d Decision) error {
	if err := storeDecision(a.work, d); err != nil {
		return err
	}
	if err := d.cluster().Complete(a.work, a.offer.MemberID, d.base(), a.source.term(), a.rand); err != nil {
		return err
	}
	if a.offer.Staged {
		return activateRestored(a.data)
	}
	err := newEtcdFiles(a.data, a.separateWAL, a.offer.Incarnation).setAside()
	if err == nil {
		err = activate(a.data)
	}
	if err != nil {
		_, undoErr := a.undo()
		return errors.Join(fmt.Errorf("move etcd's files: %w", err), undoErr)
	}
	return nil
}

func storeDecision(member env.FS, d Decision) error {
	if d.Forced {
		if err := markForced(member); err != nil {
			return err
		}
	}
	return env.WriteFile(member, decisionFile, encode(d))
}

// activate commits a switch. The directory datadir.Member has no files, but a failed start may have left it.
func activate(data env.FS) error {
	if err := remove(data, datadir.Member); err != nil {
		return err
	}
	return rename(data, datadir.NewMember, datadir.Member)
}

// activateRestored is activate for a directory that another process has created, perhaps in a container image.
func activateRestored(data env.FS) error {
	if err := remove(data, datadir.Member); err != nil {
		return err
	}
	return renameDir(data, datadir.NewMember, datadir.IncomingMember, datadir.Member)
}

// tidy finishes a directory with the nested layout before each start.
func (d disk) tidy() error {
	// A killed process may have renamed the directory without the sync. A power cut must not undo that after the member has acted on it.
	if err := errors.Join(d.data.SyncDir(""), d.data.SyncDir(datadir.Etcd)); err != nil {
		return err
	}
	for _, name := range []string{offerFile, convertedFile, unusedState} {
		if err := env.RemoveAll(d.data, path.Join(datadir.Member, name)); err != nil {
			return err
		}
	}
	return env.RemoveAll(d.data, datadir.NewMember)
}
