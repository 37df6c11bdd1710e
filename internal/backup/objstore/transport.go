package objstore

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"golang.org/x/crypto/x509roots/fallback/bundle"
	"golang.org/x/net/http/httpproxy"
)

const stallTimeout = 30 * time.Second

// transport ends requests that make no progress, and turns every network error into a *failure.
type transport struct {
	base  http.RoundTripper
	stall time.Duration
}

func newTransport(roots *x509.CertPool, proxy func(*http.Request) (*url.URL, error)) *transport {
	return &transport{stall: stallTimeout, base: &http.Transport{
		Proxy:                 proxy,
		DialContext:           dial,
		TLSClientConfig:       &tls.Config{RootCAs: roots},
		TLSHandshakeTimeout:   connectTimeout,
		ExpectContinueTimeout: time.Second,
		IdleConnTimeout:       time.Minute,
		MaxIdleConnsPerHost:   16,
		DisableCompression:    true,
	}}
}

func chooseProxy(env environment) func(*http.Request) (*url.URL, error) {
	proxy := (&httpproxy.Config{
		HTTPProxy:  env.get("HTTP_PROXY", "http_proxy"),
		HTTPSProxy: env.get("HTTPS_PROXY", "https_proxy"),
		NoProxy:    env.get("NO_PROXY", "no_proxy"),
	}).ProxyFunc()
	return func(r *http.Request) (*url.URL, error) { return proxy(r.URL) }
}

// chooseRoots returns the CAs of the configured bundle, or else the system's CAs. The container image has none, so the last resort is
// Mozilla's list. Importing the package x509roots/fallback itself would make the connections to the cluster trust that list too.
func chooseRoots(env environment, p profile, system func() (*x509.CertPool, error)) (*x509.CertPool, error) {
	if path := cmp.Or(env.get("AWS_CA_BUNDLE"), p.settings["ca_bundle"]); path != "" {
		const hint = "set AWS_CA_BUNDLE or the profile's ca_bundle to a file with CA certificates in PEM format"
		pem, err := os.ReadFile(path)
		if err != nil {
			return nil, &failure{text: "CA bundle: " + err.Error(), hint: hint}
		}
		roots := x509.NewCertPool()
		if !roots.AppendCertsFromPEM(pem) {
			return nil, &failure{text: "the CA bundle " + path + " contains no certificate", hint: hint}
		}
		return roots, nil
	}
	if roots, err := system(); err == nil && !roots.Equal(x509.NewCertPool()) {
		return roots, nil
	}
	return mozillaRoots(), nil
}

var mozillaRoots = sync.OnceValue(func() *x509.CertPool {
	roots := x509.NewCertPool()
	for root := range bundle.Roots() {
		if certificate, err := x509.ParseCertificate(root.Certificate); err == nil {
			roots.AddCertWithConstraint(certificate, root.Constraint)
		}
	}
	return roots
})

func (t *transport) RoundTrip(r *http.Request) (*http.Response, error) {
	w := &watchdog{host: r.URL.Host, limit: t.stall}
	if r.Method == http.MethodPost && r.URL.Query().Has("uploadId") {
		w.limit *= 10 // some servers copy all parts before they respond to CompleteMultipartUpload
	}
	w.ctx, w.cancel = context.WithCancelCause(r.Context())
	w.timer = time.AfterFunc(w.limit, func() { w.cancel(os.ErrDeadlineExceeded) })
	r = r.Clone(w.ctx)
	if r.Body != nil && r.Body != http.NoBody {
		r.Body = &requestBody{r.Body, w}
	}
	if r.ContentLength > 1<<20 {
		// Lets the server reject a large request before its body is sent.
		r.Header.Set("Expect", "100-continue")
	}
	response, err := t.base.RoundTrip(r)
	w.timer.Stop()
	if err != nil {
		defer w.cancel(nil)
		return nil, w.explain(err)
	}
	response.Body = &responseBody{response.Body, w}
	return response, nil
}

// watchdog cancels a request when its timer expires. The timer runs only while the client waits for the server.
type watchdog struct {
	host   string
	limit  time.Duration
	timer  *time.Timer
	ctx    context.Context
	cancel context.CancelCauseFunc
}

func (w *watchdog) explain(err error) *failure {
	if context.Cause(w.ctx) == os.ErrDeadlineExceeded {
		return unreachable(2, fmt.Sprintf("the connection to %s made no progress for %v", w.host, w.limit))
	}
	return networkFailure(w.host, err)
}

type requestBody struct {
	io.ReadCloser
	*watchdog
}

func (b *requestBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.limit)
	return b.ReadCloser.Read(p)
}

type responseBody struct {
	io.ReadCloser
	*watchdog
}

func (b *responseBody) Read(p []byte) (int, error) {
	b.timer.Reset(b.limit)
	n, err := b.ReadCloser.Read(p)
	b.timer.Stop()
	if err != nil && err != io.EOF {
		err = b.explain(err)
	}
	return n, err
}

func (b *responseBody) Close() error {
	defer b.cancel(nil)
	return b.ReadCloser.Close()
}
