package connection

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

// ReadHTTP has read consume what an endpoint serves over HTTP at a path, such as /metrics. It uses TLS where gRPC does.
func (s *Session) ReadHTTP(ctx context.Context, endpoint, path string, read func(body io.Reader) error) error {
	return s.doHTTP(ctx, endpoint, http.MethodGet, path, nil, nil, read)
}

// Post has read consume the answer to a POST, which may be a stream.
type Post func(ctx context.Context, path string, request []byte, read func(body io.Reader) error) error

// PostTo logs the user in once, and returns what makes requests to an endpoint on that user's behalf.
func (s *Session) PostTo(ctx context.Context, endpoint string) (Post, error) {
	token, err := s.token(ctx)
	if err != nil {
		return nil, err
	}
	return func(ctx context.Context, path string, request []byte, read func(body io.Reader) error) error {
		return s.doHTTP(ctx, endpoint, http.MethodPost, path, http.Header{"Authorization": {token}}, request, read)
	}, nil
}

// HTTPError is an answer with another status than 200.
type HTTPError struct {
	Code int `json:"-"`
	// Reason is what a member's page says of a call that it refuses. Login says that a user's name and password may help.
	Reason string `json:"message"`
	Login  bool   `json:"login"`
}

func (e *HTTPError) Error() string {
	text := fmt.Sprintf("the server responded with %d %s", e.Code, http.StatusText(e.Code))
	if e.Reason != "" {
		text += fmt.Sprintf(": %q", e.Reason)
	}
	return text
}

// token is "" without a user, and while authentication is off.
func (s *Session) token(ctx context.Context) (string, error) {
	login := s.Settings.Spec.Auth
	switch {
	case login == nil:
		return "", nil
	case login.Token != "":
		return login.Token, nil
	}
	// The client sends each call to the next endpoint, and a login waits at a member without a quorum.
	token, err := hedge(ctx, len(s.Endpoints()), func(ctx context.Context) (string, error) {
		r, err := s.Authenticate(ctx, login.Username, login.Password)
		if err != nil {
			return "", err
		}
		return r.Token, nil
	})
	if errors.Is(err, rpctypes.ErrAuthNotEnabled) {
		return "", nil
	}
	return token, err
}

func (s *Session) doHTTP(
	ctx context.Context, endpoint, method, path string, header http.Header, body []byte, read func(body io.Reader) error,
) error {
	network, address := networkAddress(endpoint)
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return new(net.Dialer).DialContext(ctx, network, address)
		},
	}
	defer transport.CloseIdleConnections()
	scheme, host := "http://", address
	if network == "unix" {
		host = "unix"
	}
	if config := s.reach().tlsConfig(endpoint, address); config != nil {
		config.NextProtos = []string{"http/1.1"}
		transport.TLSClientConfig = config
		scheme = "https://"
	}
	request, err := http.NewRequestWithContext(ctx, method, scheme+host+path, bytes.NewReader(body))
	if err != nil {
		return err
	}
	if header != nil {
		request.Header = header
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		refusal := &HTTPError{Code: response.StatusCode}
		_ = json.NewDecoder(io.LimitReader(response.Body, 4<<10)).Decode(refusal) // other servers give no reason
		return refusal
	}
	return read(response.Body)
}
