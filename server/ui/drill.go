package ui

import (
	"context"
	"crypto/tls"
	"net/http"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/certs/revocable"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Drills rehearse failures of the cluster from this member. Their clients and their orders go to the members' addresses for clients, which no fault
// disturbs, so a drill can strike this member like all others. If it ends, so do its own faults at once, and those of the others in time.
type Drills interface {
	// Scenarios are those that a running cluster can meet.
	Scenarios() []Scenario
	// Run carries out a drill, and has show tell pages how it goes. It heals and judges what there is when ctx ends.
	Run(ctx context.Context, o Order, show func(Drill))
}

// The messages that a [Drills] implementation fills in.
type (
	// Scenario is one kind of drill.
	Scenario = uiapi.Scenario
	// Drill is the progress or the result of a drill.
	Drill = uiapi.Drill
	// News is a line of a drill's timeline.
	News = uiapi.News
	// Mark is a measured value and its threshold.
	Mark = uiapi.Mark
)

// Order is what somebody wants to have rehearsed, on whom.
type Order struct {
	Scenario string
	Rounds   int
	Token    string // of the drills
	Login    string // token of the user; "" if the cluster has no users
	Members  []apply.Member
	Self     uint64
	TLS      func(host string) *tls.Config // for dialling members; nil if this one speaks no TLS

	Revocations revocable.Checker // closes connections to revoked members; may be nil
}

var (
	errNoDrills   = status.Error(codes.FailedPrecondition, "Drills are disabled: this member was started without --enable-drills.")
	errDrillToken = status.Error(codes.PermissionDenied, "The drill token is not valid for this member.")
	errDrillRuns  = status.Error(codes.FailedPrecondition, "A drill is already running. Stop it first.")
	errNoScenario = status.Error(codes.NotFound, "There is no such drill for a running cluster.")
	errNoLogin    = status.Error(codes.FailedPrecondition,
		"This drill needs a login with a user name and password, but you are authenticated by a certificate. Use quorumctl drill.")
)

// healLimit is how long the end of this member waits for a drill to heal the others. What is left then ends by itself.
const healLimit = 500 * time.Millisecond

// rehearsal is the drill that runs, or was the last.
type rehearsal struct {
	mu      sync.Mutex
	last    Drill
	data    []byte        // the same as JSON; nil: there was none
	changed chan struct{} // closed when there is something newer
	end     func()        // nil: none runs
	closed  bool
}

func newRehearsal() *rehearsal { return &rehearsal{changed: make(chan struct{})} }

func (r *rehearsal) latest() (data []byte, changed <-chan struct{}) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.data, r.changed
}

func (r *rehearsal) show(d Drill) {
	data := encode(d)
	r.mu.Lock()
	defer r.mu.Unlock()
	close(r.changed)
	r.last, r.data, r.changed = d, data, make(chan struct{})
}

// start lets a drill run, which belongs to no request.
func (r *rehearsal) start(drills Drills, o Order) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end != nil || r.closed {
		return errDrillRuns
	}
	ctx, cancel := context.WithCancel(context.Background())
	r.end, r.last = cancel, Drill{}
	go func() {
		drills.Run(ctx, o, r.show)
		cancel()
		r.mu.Lock()
		defer r.mu.Unlock()
		r.end = nil
	}()
	return nil
}

// stop has the drill heal, and judge what there is.
func (r *rehearsal) stop() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.end != nil {
		r.end()
	}
}

// run ends the drill when ctx ends, and waits until it has healed.
func (r *rehearsal) run(ctx context.Context) {
	<-ctx.Done()
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.stop()
	limit := time.NewTimer(healLimit)
	defer limit.Stop()
	for {
		r.mu.Lock()
		healed, changed := r.end == nil || r.last.Healed || r.last.Over, r.changed
		r.mu.Unlock()
		if healed {
			return
		}
		select {
		case <-changed:
		case <-limit.C:
			return
		}
	}
}

const mostRounds = 100

// serveDrill starts a drill for whoever may see everything and knows the token.
func (u *UI) serveDrill(w http.ResponseWriter, r *http.Request) {
	var q uiapi.DrillRequest
	if !receive(w, r, &q, bodyLimit) {
		return
	}
	ctx := u.Caller(r)
	user, err := u.Permit(ctx)
	if err == nil {
		err = u.PermitAll(ctx)
	}
	login := r.Header.Get("Authorization")
	switch {
	case err != nil:
	case u.Drills == nil:
		err = errNoDrills
	case !u.AdmitDrill(r, q.Token):
		u.Forbidden(r)
		err = errDrillToken
	case user != "" && login == "":
		err = errNoLogin
	case !slices.ContainsFunc(u.Drills.Scenarios(), func(s Scenario) bool { return s.Name == q.Scenario }):
		err = errNoScenario
	default:
		err = u.rehearsal.start(u.Drills, Order{
			Scenario: q.Scenario, Rounds: min(max(q.Rounds, 1), mostRounds), Token: q.Token, Login: login,
			Members: u.Member.Members(), Self: u.Member.Status().MemberID, TLS: u.TLS, Revocations: u.Revocations,
		})
	}
	if err != nil {
		refuse(w, err)
		return
	}
	reply(w, struct{}{})
}

func (u *UI) endDrill(context.Context) any {
	u.rehearsal.stop()
	return struct{}{}
}

func (u *UI) drillReport(context.Context) any {
	u.rehearsal.mu.Lock()
	defer u.rehearsal.mu.Unlock()
	return string(u.rehearsal.last.Report)
}
