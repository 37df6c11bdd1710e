package main

import (
	"context"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
)

// The data of the everyday rows.
const (
	podPrefix, servicePrefix, fewPrefix, bulkPrefix = "pods/", "services/", "few/", "bulk/"
	largeValueKey                                   = "large-value"

	pods            = 20_000
	podBytes        = 6000
	smallValueBytes = 200

	// heartbeatInterval gives the cluster small writes at all times, as every cluster in production has.
	heartbeatInterval = 100 * time.Millisecond
)

const operationTime = "time"

// everydaySize is the size and the variant of the everyday rows.
type everydaySize struct {
	divisor int  // of all counts
	members int  // default 3
	secure  bool // with mTLS and authentication
}

// everydayStore is a cluster with the data of the everyday rows, and a client of all its members.
type everydayStore struct {
	*clientv3.Client
	config        clientv3.Config
	web           *http.Client
	webURL, token string
	divisor       int
	noise         []byte
	firstRevision int64 // of the pods

	// ctx and failure belong to the current row.
	ctx     context.Context
	failure *once
}

func (op operation) measure(t *turn) sample {
	ctx, cancel := context.WithTimeout(t.ctx, t.size.timeout)
	defer cancel()
	if t.s.everyday == nil {
		t.s.everyday = t.openEveryday(ctx)
	}
	s := t.s.everyday
	s.ctx, s.failure = ctx, &once{}
	if op.prepare != nil {
		op.prepare(s)
	}
	begin := time.Now()
	op.run(s)
	took := time.Since(begin)
	t.check(op.what, s.failure.get())
	return sample{operationTime: took.Seconds()}
}

// openEveryday stores the data, and starts the heartbeat, which ends with the system.
func (t *turn) openEveryday(ctx context.Context) *everydayStore {
	first := t.s.cluster.Nodes[0]
	s := &everydayStore{
		config: clientv3.Config{Endpoints: t.s.cluster.Endpoints(), TLS: t.s.secure, MaxCallRecvMsgSize: math.MaxInt32, Logger: zap.NewNop()},
		web:    &http.Client{Transport: &http.Transport{}}, webURL: httpURL(first),
		divisor: t.size.everyday.divisor, noise: randomValue(2 << 20), ctx: ctx, failure: &once{},
	}
	if t.s.secure != nil {
		s.token = t.requireLogin(ctx)
		s.web.Transport = &http.Transport{TLSClientConfig: t.s.anonymous}
	}
	var err error
	s.Client, err = clientv3.New(s.config)
	t.check("connect", err)
	s.firstRevision = s.revision() + 1
	s.fill(podPrefix, s.scaled(pods), podBytes)
	s.fill(servicePrefix, s.scaled(2000), smallValueBytes)
	s.fill(fewPrefix, 100, smallValueBytes)
	s.putLarge()
	t.check("store the data", s.failure.get())

	var beating sync.WaitGroup
	beating.Go(func() {
		for ctx := s.Client.Ctx(); ctx.Err() == nil; pause(ctx, heartbeatInterval) {
			_, _ = s.Put(ctx, "heartbeat", "x") // etcd refuses some during its defragmentation
		}
	})
	t.s.host.Cleanup(func() {
		s.Close()
		beating.Wait()
		s.web.CloseIdleConnections()
	})
	t.wait(t.size.settle)
	return s
}

// requireLogin enables authentication, with the root role for root and for the name in the client certificate. The Go client is
// authenticated by that name, because with a password each new stream would only time bcrypt. The result is a token for the JSON gateway.
func (t *turn) requireLogin(ctx context.Context) (token string) {
	admin := t.s.cluster.Client(0)
	_, err := admin.RoleAdd(ctx, "root")
	t.check("add a role", err)
	for _, user := range []string{"root", certificateUser} {
		_, err = admin.UserAdd(ctx, user, benchPassword)
		t.check("add a user", err)
		_, err = admin.UserGrantRole(ctx, user, "root")
		t.check("grant a role", err)
	}
	_, err = admin.AuthEnable(ctx)
	t.check("enable authentication", err)
	login, err := admin.Authenticate(ctx, "root", benchPassword)
	t.check("log in", err)
	return login.Token
}

// must takes the results of a call, and reports whether it succeeded. The first error fails the row.
func (s *everydayStore) must(_ any, err error) bool {
	s.failure.set(err)
	return err == nil
}

func (s *everydayStore) scaled(n int) int { return max(n/s.divisor, 1) }

// parallel calls f(0) to f(n-1) from so many goroutines.
func (s *everydayStore) parallel(clients, n int, f func(int)) {
	var running sync.WaitGroup
	for client := range clients {
		running.Go(func() {
			for i := client; i < n && s.failure.get() == nil; i += clients {
				f(i)
			}
		})
	}
	running.Wait()
}

// value compresses by a factor of about 2.4, as pods do.
func (s *everydayStore) value(bytes int) string {
	const field = `"f:labels":{},`
	at, random := rand.IntN(len(s.noise)-bytes), bytes*2/5
	return string(s.noise[at:at+random]) + strings.Repeat(field, bytes/len(field)+1)[:bytes-random]
}

func (s *everydayStore) fill(prefix string, keys, bytes int) {
	const clients, batch = 4, 100
	s.parallel(clients, (keys+batch-1)/batch, func(n int) {
		var puts []clientv3.Op
		for key := n * batch; key < min((n+1)*batch, keys); key++ {
			puts = append(puts, clientv3.OpPut(fmt.Sprintf("%s%07d", prefix, key), s.value(bytes)))
		}
		s.must(s.Txn(s.ctx).Then(puts...).Commit())
	})
}

func (s *everydayStore) putLarge() { s.must(s.Put(s.ctx, largeValueKey, s.value(1<<20))) }

func (s *everydayStore) revision() int64 {
	response, err := s.Get(s.ctx, "any")
	if !s.must(nil, err) {
		return 0
	}
	return response.Header.Revision
}

// http reads a whole response of the first member. A request with a body is a POST.
func (s *everydayStore) http(path, body string) {
	method := http.MethodGet
	if body != "" {
		method = http.MethodPost
	}
	request, err := http.NewRequestWithContext(s.ctx, method, s.webURL+path, strings.NewReader(body))
	if !s.must(nil, err) {
		return
	}
	if s.token != "" {
		request.Header.Set("Authorization", s.token)
	}
	response, err := s.web.Do(request)
	if !s.must(nil, err) {
		return
	}
	defer response.Body.Close()
	if s.must(io.Copy(io.Discard, response.Body)); response.StatusCode != http.StatusOK {
		s.must(nil, fmt.Errorf("%s: %s", path, response.Status))
	}
}
