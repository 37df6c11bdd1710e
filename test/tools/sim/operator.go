package sim

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// memberChanges let members come and go. What the operator does is in steps.go.
type memberChanges struct{ noFault }

func (memberChanges) draw(rng *rand.Rand, o *Options) {
	o.MemberChanges = rng.IntN(2) == 0
	o.MemberStepEvery = time.Second + time.Duration(rng.Int64N(int64(5*time.Second)))
	if rng.IntN(8) == 0 { // then the first change comes when all nodes are well
		o.MemberStepEvery = 0
	}
}

func (memberChanges) floors() []floor {
	return []floor{
		{30, "changes of members", 8_000, func(c *Counts) (made int) {
			for _, name := range changeNames {
				made += c.Faults[name+madeIt]
			}
			return made
		}},
		{30, "processes of removed members started again", 800, func(c *Counts) int { return c.Faults[returnedMembers] }},
	}
}

func (memberChanges) plan(w *world) {
	if w.operator != nil {
		w.operator.start()
	}
}

// Counts of what the operator has seen.
const (
	toldMembers     = "members told of removal"
	returnedMembers = "removed members back"
	madeIt          = ": done" // behind the name of a change
)

// operator is somebody who changes members. He sees what a client sees, and asks any node that is up.
type operator struct {
	w         *world
	rng       *rand.Rand // separate, so that the operator's steps do not move other faults
	view      *apply.View
	lastID    uint64
	places    int   // URLs given out
	moves     *node // the one node that changes its URL
	repairing bool  // the next periodic repair of the membership is scheduled
	changes   []*memberRequest
}

// memberRequest is a request about members, with its answer.
type memberRequest struct {
	what     string
	change   *apply.Change // nil if it is about URLs
	request  []byte
	asked    time.Duration
	answered time.Duration // 0: not yet
	err      error
}

func newOperator(w *world) *operator {
	return &operator{w: w, rng: rand.New(rand.NewPCG(w.seed, 0x57)), lastID: 99}
}

// newest is the newest state that any node has published.
func (o *operator) newest() *apply.View {
	for _, n := range o.w.nodes {
		if n.view != nil && (o.view == nil || n.view.Index > o.view.Index) {
			o.view = n.view
		}
	}
	return o.view
}

func (o *operator) newID() uint64 {
	o.lastID++
	return o.lastID
}

func (o *operator) newPlace() string {
	o.places++
	return fmt.Sprintf("http://10.0.1.%d:2380", o.places)
}

// upTo draws a time of so many seconds at most.
func (o *operator) upTo(seconds int) time.Duration {
	return time.Duration(o.rng.Int64N(int64(seconds)*int64(time.Second))) + 1
}

// anyone is a random node that is up, nil if there is none.
func (o *operator) anyone() *node {
	up := slices.DeleteFunc(slices.Clone(o.w.nodes), func(n *node) bool { return n.raft == nil })
	if len(up) == 0 {
		return nil
	}
	return up[o.rng.IntN(len(up))]
}

// ask sends a change through a node. Nothing happens if that node is down, or if the change could leave no intact quorum.
func (o *operator) ask(through *node, c *apply.Change, then func(error)) {
	r := &memberRequest{what: fmt.Sprintf("%s %d", changeNames[c.Kind], c.Member), change: c, request: o.signed(c.Request()), asked: o.w.queue.now}
	o.changes = append(o.changes, r) // the change counts from here on
	if through == nil || through.raft == nil || !o.w.everyQuorum(func(n *node) bool { return !n.harmed() }) {
		o.changes = o.changes[:len(o.changes)-1]
		if then != nil {
			then(errNotAsked)
		}
		return
	}
	o.send(through, r, then)
}

var changeNames = [...]string{apply.AddMember: "add", apply.PromoteMember: "promote", apply.DemoteMember: "demote", apply.RemoveMember: "remove"}

// errNotAsked is the answer to a request that was not sent.
var errNotAsked = errors.New("not asked")

// update asks for other URLs of a member.
func (o *operator) update(through *node, member uint64, url string, then func(error)) {
	if through == nil || through.raft == nil {
		if then != nil {
			then(errNotAsked)
		}
		return
	}
	r := &memberRequest{what: fmt.Sprintf("update %d", member), request: o.signed(apply.UpdateRequest(member, []string{url}))}
	o.changes = append(o.changes, r)
	o.w.check.model.updateAsked(r.request, []string{url})
	o.send(through, r, then)
}

// signed puts root's name under a request, once there may be users.
func (o *operator) signed(request []byte) []byte {
	if o.w.admin == nil || o.newest() == nil || o.newest().Roster.Level < levelOfUsers {
		return request
	}
	return apply.AskedBy(request, &pb.RequestHeader{Username: rootName, AuthRevision: apply.ByCertificate})
}

func (o *operator) send(through *node, r *memberRequest, then func(error)) {
	w := o.w
	r.asked = w.queue.now
	after := uint64(0)
	if r.change != nil {
		after = w.check.members.ask(r.change)
	}
	w.trace.event(w.queue.now, through.id, "asked: "+r.what)
	through.guard(func() {
		through.raft.Propose(&raftnode.Proposal{Request: r.request, Done: func(_ apply.Response, err error) {
			if r.answered != 0 {
				w.violation("node %d answers twice: %s: %v", through.id, r.what, err)
			}
			r.answered, r.err = w.queue.now, err
			w.trace.event(w.queue.now, through.id, fmt.Sprintf("answered: %s: %v", r.what, err))
			w.count.Faults[strings.Fields(r.what)[0]+answer(err)]++
			right := slices.ContainsFunc(rightAnswers, func(right error) bool { return errors.Is(err, right) })
			if !right && (w.admin == nil || err != apply.ErrNoName) { // as long as no state that was seen knows users, nobody signs
				w.violation("node %d answers %s with %v", through.id, r.what, err)
			}
			if err == nil && r.change != nil {
				if r.change.Kind == apply.RemoveMember && r.change.Member == through.id {
					after = 0 // it may be told that it was removed before it asked; no id is used twice
				}
				w.check.members.answered(r.change, after)
			}
			if then != nil {
				w.queue.after(0, func() { then(err) })
			}
		}})
	})
}

func answer(err error) string {
	if err == nil {
		return madeIt
	}
	return ": " + err.Error()
}

// rightAnswers are those that a request about members may have.
var rightAnswers = []error{
	nil, apply.ErrMemberNotFound, apply.ErrMemberIDExists, apply.ErrPeerURLExists, apply.ErrNotLearner, apply.ErrNotVoter, apply.ErrLastVoter,
	apply.ErrNotMember, raftnode.ErrUnhealthy, raftnode.ErrLearnerNotReady, raftnode.ErrTooManyLearners, raftnode.ErrTooManyRequests,
	raftnode.ErrNoSpace, raftnode.ErrTimeout, raftnode.ErrTimeoutLeaderLost, raftnode.ErrTimeoutConnectionLost, raftnode.ErrStopped,
}

// lateFor is how long after its answer a change may still happen if nobody knew its outcome.
const lateFor = 8 * time.Second

// open tells whether the change may still get into a log.
func (r *memberRequest) open(now time.Duration) bool {
	unknown := errors.Is(r.err, raftnode.ErrTimeout) || errors.Is(r.err, raftnode.ErrTimeoutLeaderLost) ||
		errors.Is(r.err, raftnode.ErrTimeoutConnectionLost) || errors.Is(r.err, raftnode.ErrStopped)
	return r.change != nil && (r.answered == 0 && now-r.asked < 2*lateFor || unknown && now-r.answered < lateFor)
}

// worst is the electorate that changes can make of one without being in a log yet, as it fits worst to those that count.
func (o *operator) worst(voters apply.Voters, counts func(uint64) bool) apply.Voters {
	voters = slices.Clone(voters)
	join := func(id uint64) {
		if !counts(id) && !voters.Has(id) && o.w.node(id) != nil {
			voters = append(voters, id)
		}
	}
	if v := o.newest(); v != nil {
		for _, s := range v.Roster.Seats {
			if s.Aim != apply.AimLearner {
				join(s.Member)
			}
		}
	}
	for _, r := range o.changes {
		switch {
		case !r.open(o.w.queue.now):
		case r.change.Kind == apply.PromoteMember:
			join(r.change.Member)
		case r.change.Kind == apply.DemoteMember, r.change.Kind == apply.RemoveMember:
			voters = slices.DeleteFunc(voters, func(id uint64) bool { return id == r.change.Member && counts(id) })
		}
	}
	return voters
}

// mayVote tells whether a member that does not vote may do so soon.
func (o *operator) mayVote(id uint64) bool {
	v := o.newest()
	return v != nil && slices.ContainsFunc(v.Members, func(m apply.Member) bool { return m.ID == id })
}
