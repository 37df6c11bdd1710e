package availability

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/test/internal/testbed"
)

// gatewayUser is a sequential client of the JSON gateway, which logs in whenever a member demands it.
type gatewayUser struct {
	http   *http.Client
	member *testbed.Member
	token  string
}

func (c *client) newGatewayUser() *gatewayUser {
	transport := &http.Transport{TLSClientConfig: c.gatewayTLS.Clone()}
	c.t.Cleanup(transport.CloseIdleConnections)
	return &gatewayUser{http: &http.Client{Transport: transport}, member: c.victim}
}

// post returns the body of a successful response. Byte slices in the request become base64, as the gateway expects.
func (u *gatewayUser) post(ctx context.Context, path string, request map[string]any) (io.ReadCloser, error) {
	body, err := u.postOnce(ctx, path, request)
	if err == nil || !strings.Contains(err.Error(), "user name is empty") && !strings.Contains(err.Error(), "invalid auth token") {
		return body, err
	}
	u.token = ""
	if body, err = u.postOnce(ctx, "auth/authenticate", map[string]any{"name": "root", "password": rootPassword}); err != nil {
		return nil, err
	}
	defer body.Close()
	var login struct{ Token string }
	if err := json.NewDecoder(body).Decode(&login); err != nil {
		return nil, err
	}
	u.token = login.Token
	return u.postOnce(ctx, path, request)
}

func (u *gatewayUser) postOnce(ctx context.Context, path string, request map[string]any) (io.ReadCloser, error) {
	text, err := json.Marshal(request)
	if err != nil {
		return nil, err
	}
	r, err := http.NewRequestWithContext(ctx, http.MethodPost, u.member.ClientURL()+"/v3/"+path, bytes.NewReader(text))
	if err != nil {
		return nil, err
	}
	r.Header.Set("Accept", "application/json") // without it, etcd takes the member's own certificate for the user
	if u.token != "" {
		r.Header.Set("Authorization", u.token)
	}
	return successfulBody(u.http.Do(r))
}

func successfulBody(response *http.Response, err error) (io.ReadCloser, error) {
	if err != nil {
		return nil, err
	}
	if response.StatusCode != http.StatusOK {
		defer response.Body.Close()
		text, _ := io.ReadAll(response.Body) // the status is the error in any case
		return nil, fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(text))
	}
	return response.Body, nil
}

func discard(body io.ReadCloser, err error) error {
	if err != nil {
		return err
	}
	return errors.Join(errorOf(io.Copy(io.Discard, body)), body.Close())
}

// startGatewayUser starts a client that stays with one member until a request fails, as Patroni does.
func startGatewayUser(c *client) {
	u := c.newGatewayUser()
	send := func(path string) call {
		return func(ctx context.Context) error {
			err := discard(u.post(ctx, path, map[string]any{"key": []byte(c.name)}))
			if err != nil && c.eventEnd.Load() != nil {
				u.member = c.Members[(slices.Index(c.Members, u.member)+1)%len(c.Members)]
			}
			return err
		}
	}
	c.run("requests", func(a *activity) { a.closedLoop(200*time.Millisecond, 2*time.Second, send("kv/put"), send("kv/range")) })
}

// startScrapers keeps starting scrapers, so that some make their first connection during the event. Each keeps its connections. A dial
// outlasts the scrape that began it, so a connection can be idle for several seconds before its first request.
func startScrapers(c *client) {
	const scrapers, betweenStarts, interval, timeout = 24, 1500 * time.Millisecond, 13 * time.Second, requestDeadline
	start := func() {
		transport := &http.Transport{TLSClientConfig: c.rootTLS.Clone(), ForceAttemptHTTP2: true, TLSHandshakeTimeout: 10 * time.Second}
		scrape := func(ctx context.Context) error {
			r, err := http.NewRequestWithContext(ctx, http.MethodGet, c.victim.ClientURL()+"/metrics", nil)
			if err != nil {
				return err
			}
			response, err := transport.RoundTrip(r)
			if err == nil && response.ProtoMajor != 2 {
				return errors.Join(fmt.Errorf("the protocol is %s", response.Proto), response.Body.Close())
			}
			return discard(successfulBody(response, err))
		}
		c.run("scrapes", func(a *activity) {
			defer transport.CloseIdleConnections()
			for next := time.Now(); testbed.Sleep(c.running, time.Until(next)) == nil; next = next.Add(interval) {
				a.request(timeout, scrape)
			}
		})
	}
	c.inFlight.Go(func() {
		for i := 0; i < scrapers && c.running.Err() == nil; i++ {
			start()
			testbed.Sleep(c.running, betweenStarts)
		}
	})
}
