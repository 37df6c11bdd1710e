package ui

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

const (
	// sign is how often a page hears something at least. It takes the stream for broken after some of them.
	sign = 2 * time.Second
	// bodyLimit bounds requests, which have some names at most, or a value that somebody has edited.
	bodyLimit, valueLimit = 64 << 10, 256 << 10
)

// serveStream sends what there is to show, and whenever it changes. Whoever may not see it any more, for a user was removed or
// authentication switched on, hears that before the next event.
func (u *UI) serveStream(w http.ResponseWriter, r *http.Request, inside bool) {
	ctx := u.Caller(r)
	if _, err := u.Permit(ctx); err != nil {
		refuseWith(w, err, streamProblemOf(err, inside))
		return
	}
	var wants uiapi.StreamRequest
	_ = json.NewDecoder(http.MaxBytesReader(w, r.Body, bodyLimit)).Decode(&wants) // any other body, or none, asks for the overview
	clients := make(chan []byte)
	if inside && wants.Clients {
		ctx, cancel := context.WithCancel(ctx)
		var gathering sync.WaitGroup
		gathering.Go(func() { u.followClients(ctx, clients) })
		defer gathering.Wait()
		defer cancel()
	}
	defer u.feed.open()()
	w.Header().Set("Content-Type", "text/event-stream")
	w.Header().Set("Cache-Control", "no-store")
	out := http.NewResponseController(w)
	send := func(event string, data []byte) bool {
		if data == nil {
			return true
		}
		_, err := w.Write([]byte("event: " + event + "\ndata: " + string(data) + "\n\n"))
		return err == nil && out.Flush() == nil
	}
	if !send("page", encode(u.abilities(inside))) {
		return
	}
	signs := time.NewTicker(sign)
	defer signs.Stop()
	var sent shown
	var told []byte // of the drill
	for {
		now, users := u.feed.latest(), u.Member.UsersChange()
		drill, drillChanged := u.rehearsal.latest()
		if _, err := u.Permit(ctx); err != nil {
			send("refused", encode(streamProblemOf(err, inside)))
			return
		}
		if string(now.picture) != string(sent.picture) && !send("picture", now.picture) ||
			string(now.hour) != string(sent.hour) && !send("hour", now.hour) ||
			inside && string(drill) != string(told) && !send("drill", drill) {
			return
		}
		sent, told = now, drill
		select {
		case <-now.changed:
		case <-drillChanged:
		case <-users:
		case event := <-clients:
			if !send("clients", event) {
				return
			}
		case <-signs.C:
			if !send("sign", []byte("{}")) {
				return
			}
		case <-ctx.Done():
			return
		}
	}
}

func (u *UI) abilities(inside bool) uiapi.Capabilities {
	a := uiapi.Capabilities{Inside: inside, Writes: inside && u.Writes, Clients: inside}
	if inside && u.Drills != nil {
		a.Scenarios = u.Drills.Scenarios()
	}
	return a
}

// serveLogin gives a token to whoever knows a user's password.
func (u *UI) serveLogin(w http.ResponseWriter, r *http.Request) {
	var who struct{ Name, Password string }
	if !receive(w, r, &who, bodyLimit) {
		return
	}
	a, err := pb.NewAuthClient(u.Calls).Authenticate(u.Caller(r), &pb.AuthenticateRequest{Name: who.Name, Password: who.Password})
	if err != nil {
		refuse(w, err)
		return
	}
	reply(w, struct {
		Token string `json:"token"`
	}{a.GetToken()})
}

// receive reads a request, and answers one that is none.
func receive(w http.ResponseWriter, r *http.Request, to any, limit int64) bool {
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, limit)).Decode(to); err != nil {
		if _, tooLarge := errors.AsType[*http.MaxBytesError](err); tooLarge {
			port.ReportRequest(r, guards.RequestSize, err.Error())
		}
		refuse(w, status.Error(codes.InvalidArgument, err.Error()))
		return false
	}
	return true
}

func reply(w http.ResponseWriter, what any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	_, _ = w.Write(encode(what)) // the page is gone if this fails
}

func problemOf(err error) uiapi.Error {
	s := status.Convert(err)
	login := s.Code() == codes.Unauthenticated || s.Message() == rpctypes.ErrorDesc(rpctypes.ErrGRPCUserEmpty)
	return uiapi.Error{Message: s.Message(), Login: login}
}

// streamProblem is why a stream is refused.
type streamProblem struct {
	uiapi.Error
	// Elsewhere says that this port has no login, so the web UI must not ask for a password.
	Elsewhere bool `json:"elsewhere,omitempty"`
}

func streamProblemOf(err error, inside bool) streamProblem {
	p := problemOf(err)
	return streamProblem{p, p.Login && !inside}
}

func refuse(w http.ResponseWriter, err error) { refuseWith(w, err, problemOf(err)) }

func refuseWith(w http.ResponseWriter, err error, problem any) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(runtime.HTTPStatusFromCode(status.Code(err)))
	_, _ = w.Write(encode(problem))
}

func encode(what any) []byte {
	data, err := json.Marshal(what)
	if err != nil {
		panic(err) // all that is sent has only numbers and texts
	}
	return data
}
