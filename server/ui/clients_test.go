package ui

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// usedMember has clients, and is its own connection.
type usedMember struct {
	fakeMember
	grpc.ClientConnInterface
	leases     int
	leaderless bool
	slow       time.Duration // is the leader in describing a lease

	mu         sync.Mutex
	denied     bool // the user is not root
	users      chan struct{}
	gatherings int
}

func (m *usedMember) Busiest() []*peerpb.Busy {
	return []*peerpb.Busy{{Prefix: []byte("a/"), Reads: 2}}
}

func (m *usedMember) Status() raftnode.Status {
	s := m.fakeMember.Status()
	if m.leaderless {
		s.Leader = 0
	}
	return s
}

func (m *usedMember) UsersChange() <-chan struct{} {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.users == nil {
		m.users = make(chan struct{})
	}
	return m.users
}

func (m *usedMember) changeUsers(denied bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	close(m.users)
	m.denied, m.users = denied, make(chan struct{})
}

func (m *usedMember) permitAll(context.Context) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.denied {
		return rpctypes.ErrGRPCPermissionDenied
	}
	return nil
}

func (m *usedMember) Invoke(ctx context.Context, _ string, _, answer any, _ ...grpc.CallOption) error {
	switch a := answer.(type) {
	case *pb.LeaseLeasesResponse:
		m.mu.Lock()
		defer m.mu.Unlock()
		m.gatherings++
		for id := range m.leases {
			a.Leases = append(a.Leases, &pb.LeaseStatus{ID: int64(id + 1)})
		}
	case *pb.LeaseTimeToLiveResponse:
		a.TTL, a.GrantedTTL = 30, 60
		select {
		case <-time.After(m.slow):
		case <-ctx.Done():
			return status.FromContextError(ctx.Err()).Err()
		}
	}
	return nil
}

// pipedResponse is read while it is written.
type pipedResponse struct {
	*httptest.ResponseRecorder
	to io.Writer
}

func (p pipedResponse) Write(data []byte) (int, error) { return p.to.Write(data) }

// openPage is a stream in a bubble of synctest.
type openPage struct {
	handler http.Handler
	lines   *bufio.Scanner
	opened  time.Time
}

func (m *usedMember) open(t *testing.T, inside bool, body string) *openPage {
	u := New(Config{
		Member: m, Calls: m, Caller: (*http.Request).Context, PermitAll: m.permitAll,
		Permit:  func(context.Context) (string, error) { return "", nil },
		Watches: func() []Watch { return []Watch{{Client: "c", Ranges: []Range{{First: []byte("a")}}}} },
	})
	from, to := io.Pipe()
	p := &openPage{u.Handler(inside), bufio.NewScanner(from), time.Now()}
	var running sync.WaitGroup
	running.Go(func() { u.Run(t.Context()) })
	running.Go(func() {
		r := httptest.NewRequestWithContext(t.Context(), "POST", "http://localhost/ui/stream", strings.NewReader(body))
		p.handler.ServeHTTP(pipedResponse{httptest.NewRecorder(), to}, r)
		to.Close()
	})
	t.Cleanup(func() { from.Close(); running.Wait() })
	return p
}

// next returns the next event of a kind, and when it came. Its data is "" if none comes within the first five minutes.
func (p *openPage) next(kind string) (data string, at time.Duration) {
	for time.Since(p.opened) < 5*time.Minute && p.lines.Scan() {
		if p.lines.Text() == "event: "+kind && p.lines.Scan() {
			return strings.TrimPrefix(p.lines.Text(), "data: "), time.Since(p.opened)
		}
	}
	return "", time.Since(p.opened)
}

func (p *openPage) nextClients(t *testing.T) (c clients, at time.Duration) {
	t.Helper()
	data, at := p.next("clients")
	if err := json.Unmarshal([]byte(data), &c); err != nil {
		t.Fatalf("clients %q: %v", data, err)
	}
	return c, at
}

const wantsClients = `{"clients":true}`

func TestClientsComeAtOnceAsTheEndpointsHaveThem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := (&usedMember{leases: 2}).open(t, true, wantsClients)
		if data, _ := p.next("page"); !strings.Contains(data, `"clients":true`) {
			t.Errorf("page: %s", data)
		}
		c, at := p.nextClients(t)
		if at != 0 {
			t.Errorf("the first event comes after %s", at)
		}
		for name, part := range map[string][]byte{"busiest": c.Busiest, "leases": c.Leases, "watches": c.Watches} {
			w := httptest.NewRecorder()
			p.handler.ServeHTTP(w, httptest.NewRequest("POST", "http://localhost/ui/"+name, nil))
			if w.Code != http.StatusOK || w.Body.String() != string(part) {
				t.Errorf("%s: the stream has %s, the endpoint %d %s", name, part, w.Code, w.Body)
			}
		}
		if _, at := p.nextClients(t); at != clientsEvery {
			t.Errorf("the second event comes after %s", at)
		}
	})
}

func TestClientsComeOnlyIfAskedForAndInside(t *testing.T) {
	for body, inside := range map[string]bool{"": true, "{}": true, "no JSON": true, wantsClients: false} {
		synctest.Test(t, func(t *testing.T) {
			p := (&usedMember{}).open(t, inside, body)
			if data, _ := p.next("page"); data == "" || strings.Contains(data, `"clients":true`) != inside {
				t.Errorf("body %q: page %q", body, data)
			}
			if data, _ := p.next("clients"); data != "" {
				t.Errorf("body %q: clients %s", body, data)
			}
		})
	}
}

func TestClientsWithoutAMajority(t *testing.T) {
	for leaderless, after := range map[bool]time.Duration{true: 0, false: leasesLimit} {
		synctest.Test(t, func(t *testing.T) {
			m := &usedMember{leases: 1, slow: time.Hour, leaderless: leaderless}
			if data, at := m.open(t, true, wantsClients).next("picture"); data == "" || at != 0 {
				t.Errorf("the picture comes after %s", at)
			}
			c, at := m.open(t, true, wantsClients).nextClients(t)
			if at != after || string(c.Leases) != "null" || c.Problems["leases"] == "" || len(c.Problems) != 1 || c.Watches == nil {
				t.Errorf("after %s: %s", at, encode(c))
			}
		})
	}
}

func TestClientsFollowChangesOfRights(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &usedMember{leases: 1, slow: time.Second}
		p := m.open(t, true, wantsClients)
		synctest.Wait() // the parts for root are gathered, the lease is not
		m.changeUsers(true)
		c, denied := p.nextClients(t)
		if c.Busiest != nil || c.Watches != nil || c.Leases == nil || c.Problems != nil {
			t.Errorf("for who is root no more: %s", encode(c))
		}
		m.changeUsers(false)
		if c, at := p.nextClients(t); c.Busiest == nil || c.Watches == nil || at != denied+m.slow {
			t.Errorf("%s after he is root again: %s", at-denied, encode(c))
		}
	})
}

// Many leases are described seldom, however often users change.
func TestClientsArePaced(t *testing.T) {
	for _, changes := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			m := &usedMember{leases: shownLeases, slow: 100 * time.Millisecond}
			p := m.open(t, true, wantsClients)
			if c, _ := p.nextClients(t); strings.Count(string(c.Leases), `"id"`) != shownLeases {
				t.Errorf("with a leader that is far away: %s", encode(c))
			}
			for data := "{}"; data != ""; data, _ = p.next("sign") {
				if changes {
					m.changeUsers(false)
				}
			}
			m.mu.Lock()
			defer m.mu.Unlock()
			if m.gatherings < 3 || m.gatherings > 3+advance {
				t.Errorf("users change: %t; %d gatherings in five minutes", changes, m.gatherings)
			}
		})
	}
}
