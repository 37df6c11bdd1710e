package transport

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
)

// AskEtcd sends a GET request to the peer port of an etcd member, and returns the body of a successful response.
func (n *Newcomer) AskEtcd(ctx context.Context, url, path string, body []byte) ([]byte, error) {
	a, err := parseAddress(url)
	if err != nil {
		return nil, err
	}
	return n.dialer.get(ctx, a, path, body)
}

func (d dialer) get(ctx context.Context, a address, path string, body []byte) ([]byte, error) {
	connections := &http.Transport{
		DisableKeepAlives: true,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return d.connect(ctx, a)
		},
	}
	target := "http://"
	if a.secure {
		if d.tls == nil {
			return nil, errors.New("this member has no peer certificate")
		}
		target, connections.TLSClientConfig = "https://", d.tls(a.host()).Clone()
		connections.TLSClientConfig.NextProtos = []string{"http/1.1"}
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, target+net.JoinHostPort(a.host(), "0")+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	response, err := connections.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err = io.ReadAll(io.LimitReader(response.Body, 4096))
	if err == nil && response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", response.Status, bytes.TrimSpace(body))
	}
	return body, err
}
