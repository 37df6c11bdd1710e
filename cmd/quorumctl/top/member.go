package top

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// answerLimit is how long a member may take to answer a terminal, unless --command-timeout gives it more.
const answerLimit = 10 * time.Second

// member is the one that is asked, on behalf of the user. Its methods may be called from anywhere.
type member struct {
	endpoint string
	limit    time.Duration // of a request
	login    func(ctx context.Context) (connection.Post, error)

	mu       sync.Mutex
	loggedIn connection.Post // nil: not yet
}

func newMember(s *connection.Session, endpoint string, limit time.Duration) *member {
	return &member{
		endpoint: endpoint,
		limit:    limit,
		login:    func(ctx context.Context) (connection.Post, error) { return s.PostTo(ctx, endpoint) },
	}
}

// post logs the user in at first, and again when the token has ended.
func (m *member) post(ctx context.Context, path string, request any, read func(io.Reader) error) error {
	body, err := json.Marshal(request)
	if err != nil {
		return err
	}
	m.mu.Lock()
	post := m.loggedIn
	m.mu.Unlock()
	if post != nil {
		if err := post(ctx, uiapi.Path+path, body, read); !refusalOf(err).Login {
			return err
		}
	}
	limited, cancel := context.WithTimeout(ctx, m.limit)
	defer cancel()
	if post, err = m.login(limited); err != nil {
		return err
	}
	m.mu.Lock()
	m.loggedIn = post
	m.mu.Unlock()
	return post(ctx, uiapi.Path+path, body, read)
}

// ask makes a request that has one answer.
func (m *member) ask(ctx context.Context, path string, request, answer any) error {
	ctx, cancel := context.WithTimeout(ctx, m.limit)
	defer cancel()
	return m.post(ctx, path, request, func(body io.Reader) error {
		data, err := io.ReadAll(body)
		if err != nil {
			return err
		}
		return decode(data, answer)
	})
}

func decode(data []byte, to any) error {
	if err := json.Unmarshal(data, to); err != nil {
		return fmt.Errorf("cannot decode the member's response: %w", err)
	}
	return nil
}

// refusalOf returns the zero value for other errors.
func refusalOf(err error) connection.HTTPError {
	if refusal, ok := errors.AsType[*connection.HTTPError](err); ok {
		return *refusal
	}
	return connection.HTTPError{}
}

// forbidden says that the user lacks a right. A proxy's refusal has no reason.
func forbidden(err error) bool {
	refusal := refusalOf(err)
	return refusal.Code == http.StatusForbidden && refusal.Reason != ""
}

// reason is an error as the screen shows it.
func reason(err error) string {
	if why := refusalOf(err).Reason; why != "" {
		return why
	}
	return err.Error()
}

// explain is for an error that ends the command.
func explain(s *connection.Session, err error) error {
	f := s.Explain(err)
	refusal := refusalOf(err)
	switch {
	case refusal.Login:
		f.Hint("authentication is enabled: log in with --user")
	case forbidden(err):
		f.Hint("`quorumctl top --keys` without a prefix shows what this user may read")
	case errors.Is(err, errOnlyOverview), refusal.Code == http.StatusMethodNotAllowed:
		f.Hint("pass a client URL to --endpoints, not a metrics URL")
	case refusal.Code == http.StatusNotFound:
		f.Hint("the member runs etcd, or was started with --enable-ui=false; see `quorumctl endpoint status " +
			"--cluster -w table`")
	}
	if len(f.Hints) == 0 {
		f.Hint("run `quorumctl endpoint health` to check each endpoint")
	}
	return f
}

// openSession also tries a password at each endpoint in turn, because the client library logs in at only one, which may have no quorum.
func openSession(set connection.Settings, endpoints []string) (*connection.Session, *exit.Error) {
	s, failed := set.Open(endpoints)
	if failed == nil || len(endpoints) == 1 || !errors.Is(failed.Err, context.DeadlineExceeded) {
		return s, failed
	}
	for i := range endpoints {
		if s, f := set.Open(endpoints[i : i+1]); f == nil {
			s.SetEndpoints(slices.Concat(endpoints[i:], endpoints[:i])...)
			return s, nil
		}
	}
	return nil, failed
}

// responsiveFirst returns the endpoints in their order, but starts with one that responds. It tries another endpoint every headStart
// without giving up on the earlier ones (Happy Eyeballs), so a frozen member delays top only briefly.
func responsiveFirst(set connection.Settings) []string {
	const headStart = 500 * time.Millisecond
	endpoints := set.Spec.Endpoints
	if len(endpoints) == 1 {
		return endpoints
	}
	set.Spec.Auth = nil
	s, failed := set.Open(endpoints)
	if failed != nil {
		return endpoints
	}
	defer s.Close()
	ctx, cancel := s.Context()
	defer cancel()
	results := make([]error, len(endpoints))
	done := make(chan int, len(endpoints))
	for i, endpoint := range endpoints {
		go func() {
			results[i] = s.ReadHTTP(ctx, endpoint, "/livez", func(io.Reader) error { return nil })
			done <- i
		}()
		select {
		case first := <-done:
			if results[first] == nil {
				return slices.Concat(endpoints[first:], endpoints[:first])
			}
		case <-time.After(headStart):
		}
	}
	return endpoints
}
