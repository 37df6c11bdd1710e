// Package ui serves a page that shows the cluster live, from the member itself.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// The page gets everything through one stream of server-sent events: the status from package clusterstatus (feed.go), and the clients if
// it shows them (clients.go).
//
// # Who may see it
//
// The files of the page hold no secrets, and everybody gets them. All else is a POST that is answered only to pages of this very
// server, see package webguard, and to callers that the member admits to its API. A token that a user gets for a password stays in the web UI, which
// shows it with each request: no cookie lends it to other pages. What clients have stored is text in the page and never part of it: the
// browser refuses whatever would make it more (Content-Security-Policy).
package ui

import (
	"context"
	"crypto/tls"
	"net/http"
	"sync"

	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/certs/revocable"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/clusterstatus"
	"github.com/quorumkv/quorumkv/server/internal/timing"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Path is where the page is.
const Path = uiapi.Path

// LatencyBounds are the bucket bounds of a [peerpb.Load], in seconds. They must not be modified.
var LatencyBounds = clusterstatus.LatencyBounds

// Counts is a histogram with one more bucket than there are bounds.
type Counts = clusterstatus.Counts

// Member is the member that serves the web UI. Its methods are safe for concurrent use.
type Member interface {
	clusterstatus.Member
	// UsersChange returns a channel that is closed when users or roles change.
	UsersChange() <-chan struct{}
}

// Config says whose page it is.
type Config struct {
	Member Member
	// Calls is the member's connection to itself: what goes through it passes the same gate as other clients' calls.
	Calls grpc.ClientConnInterface
	// Caller returns the context for calls on behalf of whoever makes a request.
	Caller func(r *http.Request) context.Context
	// Permit decides whether that may see how the cluster is, and returns the name of the user, if there are users.
	Permit func(ctx context.Context) (user string, err error)
	// PermitAll lets only those pass who may see everything.
	PermitAll func(ctx context.Context) error
	// MaySeeAll is PermitAll for the parts of a stream that are left out for other users; nil means PermitAll.
	MaySeeAll func(ctx context.Context) error
	// Forbidden gets each request that the web UI denies by its own rules, for the audit log; may be nil.
	Forbidden func(r *http.Request)
	// Watches lists the open watches.
	Watches func() []Watch
	// SlowRequests lists the recent slow requests, newest first; may be nil.
	SlowRequests func() []timing.Request
	// Reporter supplies the cluster's status, and the caller runs it. If it is nil, the UI runs its own with the three functions
	// below, which [clusterstatus.Config] describes.
	Reporter  *clusterstatus.Reporter
	Connected func(member uint64) bool
	Renewals  func(leases []int64) []*peerpb.Renewal
	LastZone  func(member uint64) string
	// Writes lets the page change keys and revoke leases.
	Writes bool
	// Drills is nil if this member allows none. AdmitDrill decides by the token that comes with a request.
	Drills     Drills
	AdmitDrill func(r *http.Request, token string) bool
	// TLS is how this member dials others, nil if it speaks none.
	TLS func(host string) *tls.Config
	// Revocations closes those connections when the other member is revoked; may be nil.
	Revocations revocable.Checker
}

// UI is the page and what it shows.
type UI struct {
	Config
	reporter  *clusterstatus.Reporter
	feed      *feed
	rehearsal *rehearsal
	decoding  sync.Mutex
}

// New returns a page for a member.
func New(c Config) *UI {
	u := &UI{Config: c, reporter: c.Reporter, feed: newFeed(), rehearsal: newRehearsal()}
	if c.MaySeeAll == nil {
		u.MaySeeAll = c.PermitAll
	}
	if c.Forbidden == nil {
		u.Forbidden = func(*http.Request) {}
	}
	if c.Reporter == nil {
		u.reporter = clusterstatus.New(clusterstatus.Config{Member: c.Member, Connected: c.Connected, Renewals: c.Renewals, LastZone: c.LastZone})
	}
	return u
}

// Run follows the member until ctx ends.
func (u *UI) Run(ctx context.Context) {
	var running sync.WaitGroup
	if u.Reporter == nil {
		running.Go(func() { u.reporter.Run(ctx) })
	}
	running.Go(func() { u.feed.run(ctx, u.Member, u.reporter) })
	running.Go(func() { u.rehearsal.run(ctx) })
	running.Wait()
}

// Account calls [clusterstatus.Reporter.Account].
func (u *UI) Account(q *peerpb.TellRequest) *peerpb.Account { return u.reporter.Account(q) }

// Examine calls [clusterstatus.Reporter.Examine].
func (u *UI) Examine(ctx context.Context, largest func() *diagrpc.Entry) (*diagrpc.Report, map[string]*peerpb.Account) {
	return u.reporter.Examine(ctx, largest)
}

// Watch is a client that watches keys, through this member.
type Watch = uiapi.Watch

// Handler serves the web UI at [Path]. Only with inside set does it show what clients have stored, and check passwords: the metrics port
// may be reachable without TLS or a client certificate. The caller must keep other sites out, with package webguard.
func (u *UI) Handler(inside bool) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("GET "+Path, http.StripPrefix(Path, files))
	mux.HandleFunc("POST "+Path+"stream", func(w http.ResponseWriter, r *http.Request) { u.serveStream(w, r, inside) })
	if inside {
		mux.HandleFunc("POST "+Path+"login", u.serveLogin)
		mux.HandleFunc("POST "+Path+"keys", u.serveKeys)
		mux.HandleFunc("POST "+Path+"history", u.serveHistory)
		mux.HandleFunc("POST "+Path+"leases", u.serveLeases)
		mux.HandleFunc("POST "+Path+"put", changing(u, u.put))
		mux.HandleFunc("POST "+Path+"delete", changing(u, u.remove))
		mux.HandleFunc("POST "+Path+"revoke", changing(u, u.revoke))
		mux.HandleFunc("POST "+Path+"drill", u.serveDrill)
		mux.HandleFunc("POST "+Path+"drill/end", u.forAll(u.endDrill))
		mux.HandleFunc("POST "+Path+"drill/report", u.forAll(u.drillReport))
		mux.HandleFunc("POST "+Path+"watches", u.forAll(func(context.Context) any { return u.Watches() }))
		mux.HandleFunc("POST "+Path+"slow", u.forAll(func(context.Context) any { return u.slowRequests() }))
		mux.HandleFunc("POST "+Path+"busiest", u.forAll(func(ctx context.Context) any { return u.busiest(ctx) }))
	}
	return withHeaders(mux)
}

// forAll answers those who may see everything.
func (u *UI) forAll(what func(ctx context.Context) any) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		ctx := u.Caller(r)
		if err := u.PermitAll(ctx); err != nil {
			refuse(w, err)
			return
		}
		reply(w, what(ctx))
	}
}
