package objstore

import (
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

func TestErrorResponses(t *testing.T) {
	for _, c := range []struct {
		status   int
		code     string
		kind     error
		text     string
		requests int32
	}{
		{404, "NoSuchKey", fs.ErrNotExist, "read s3://bucket/prefix/a: the object does not exist", 1},
		{404, "NoSuchBucket", ErrNoBucket, "create the bucket", 1},
		{403, "AccessDenied", ErrDenied, "s3:GetObject on arn:aws:s3:::bucket/prefix*", 1},
		{403, "InvalidAccessKeyId", ErrCredentials, "AWS_ACCESS_KEY_ID", 1},
		{403, "SignatureDoesNotMatch", ErrCredentials, "secret access key", 1},
		{403, "RequestTimeTooSkewed", ErrCredentials, "clock", 1},
		{400, "ExpiredToken", ErrCredentials, "expired", 2},
		{403, "InvalidObjectState", ErrArchived, "restore-object", 1},
		{403, "QuotaExceeded", nil, "line 1 line 2", 1},
		{503, "SlowDown", ErrUnreachable, "SlowDown", maxAttempts},
		{502, "", ErrUnreachable, "HTTP status 502", maxAttempts},
	} {
		t.Run(c.code, func(t *testing.T) {
			t.Parallel()
			var requests atomic.Int32
			_, err := read(t, mockBucket(t, func(w http.ResponseWriter, _ *http.Request) {
				requests.Add(1)
				respondError(w, c.status, c.code)
			}), "a")
			wantError(t, err, c.kind, c.text)
			if requests.Load() != c.requests {
				t.Errorf("%d requests, want %d", requests.Load(), c.requests)
			}
		})
	}
}

func TestDeniedNamesTheAction(t *testing.T) {
	s := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) { respondError(w, http.StatusForbidden, "AccessDenied") })
	_, err := s.List(t.Context(), "")
	wantError(t, err, ErrDenied, "s3:ListBucket on arn:aws:s3:::bucket ")
	wantError(t, s.Delete(t.Context(), "a"), ErrDenied, "s3:DeleteObject")
	wantError(t, Put(t.Context(), s, "a", nil), ErrDenied, "s3:PutObject")
	wantError(t, Put(t.Context(), s, "a", make([]byte, 100)), ErrDenied, "s3:PutObject")
}

func TestDeniedRepeatsTheExplanation(t *testing.T) {
	for reason, hint := range map[string]string{
		"User: u is not authorized to perform: kms:GenerateDataKey on resource: k":   "allow kms:GenerateDataKey and kms:Decrypt",
		"User: u is not authorized with an explicit deny in a resource-based policy": "check the Deny statements",
		"The account is suspended": "allow s3:PutObject",
	} {
		s := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) {
			w.WriteHeader(http.StatusForbidden)
			fmt.Fprintf(w, "<Error><Code>AccessDenied</Code><Message>%s</Message></Error>", reason)
		})
		wantError(t, Put(t.Context(), s, "a", nil), ErrDenied, reason+"; "+hint)
	}
}

func TestWrongRegion(t *testing.T) {
	_, err := read(t, mockBucket(t, func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		respondError(w, http.StatusMovedPermanently, "PermanentRedirect")
	}), "a")
	wantError(t, err, nil, "AWS_REGION=eu-west-1")
}

func TestUnreachable(t *testing.T) {
	dropping := serve(t, func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) })
	for want, endpoint := range map[string]string{
		"ended without a complete response": dropping,
		"does not use TLS":                  strings.Replace(dropping, "http:", "https:", 1),
		"not valid S3":                      serve(t, func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, "welcome") }),
		"cannot connect to 127.0.0.1":       "",
	} {
		t.Run(want, func(t *testing.T) {
			env := mockEnv(t, nil).withKey()
			if endpoint == "" {
				closed := httptest.NewServer(nil)
				closed.Close()
				endpoint = closed.URL
			}
			_, err := openMock(t, env.with("AWS_ENDPOINT_URL", endpoint), false).List(t.Context(), "")
			wantError(t, err, ErrUnreachable, want)
		})
	}
}

func TestStalledConnection(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	s := mockBucket(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/bucket/prefix/headers" {
			objectHeaders(w, "1")
			w.Header().Set("Content-Length", "10")
			w.(http.Flusher).Flush()
		}
		r.Body.Read(make([]byte, 1))
		<-release
	})
	s.transport.stall, s.minPartSize = 50*time.Millisecond, minPartSize
	_, noResponse := read(t, s, "a")
	_, noBody := read(t, s, "headers")
	for _, err := range []error{noResponse, noBody, Put(t.Context(), s, "a", make([]byte, minPartSize))} {
		wantError(t, err, ErrUnreachable, "no progress")
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
			t.Errorf("%v matches an error of a context", err)
		}
	}
}

func TestCancellation(t *testing.T) {
	for name, operation := range map[string]func(context.Context, Store) error{
		"list":      func(ctx context.Context, s Store) error { _, err := s.List(ctx, ""); return err },
		"open":      func(ctx context.Context, s Store) error { _, _, err := s.Open(ctx, "a"); return err },
		"delete":    func(ctx context.Context, s Store) error { return s.Delete(ctx, "a") },
		"put":       func(ctx context.Context, s Store) error { return Put(ctx, s, "a", nil) },
		"multipart": func(ctx context.Context, s Store) error { return Put(ctx, s, "a", make([]byte, 100)) },
	} {
		ctx, cancel := context.WithCancelCause(t.Context())
		s := mockBucket(t, func(_ http.ResponseWriter, r *http.Request) {
			cancel(errors.New("interrupted"))
			<-r.Context().Done()
		})
		for _, when := range []string{"during", "before"} {
			if err := operation(ctx, s); !errors.Is(err, context.Canceled) || errors.Is(err, ErrUnreachable) {
				t.Errorf("%s, canceled %s the request: %v", name, when, err)
			}
		}
	}
}

// A server may accept the headers of an upload, reject it during the body and close the connection. The client then gets both a response
// and a write error, in either order.
func TestRejectionDuringTheBody(t *testing.T) {
	for name, start := range map[string]func(http.Handler) *httptest.Server{"http": httptest.NewServer, "https": httptest.NewTLSServer} {
		t.Run(name, func(t *testing.T) {
			var requests atomic.Int32
			server := start(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				requests.Add(1)
				io.CopyN(io.Discard, r.Body, 1)
				conn, _, err := http.NewResponseController(w).Hijack()
				if err != nil {
					t.Error(err)
					return
				}
				defer conn.Close() // with unread data, which resets the connection
				const body = "<Error><Code>AccessDenied</Code></Error>"
				fmt.Fprintf(conn, "HTTP/1.1 403 Forbidden\r\nContent-Length: %d\r\n\r\n%s", len(body), body)
			}))
			defer server.Close()
			env := mockEnv(t, nil).withKey().with("AWS_ENDPOINT_URL", server.URL)
			if server.TLS != nil {
				ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
				env["AWS_CA_BUNDLE"] = writeFile(t, filepath.Join(t.TempDir(), "ca.pem"), string(ca))
			}
			s := openMock(t, env, false)
			s.minPartSize = minPartSize
			const uploads = 20
			for range uploads / 2 {
				wantError(t, Put(t.Context(), s, "a", make([]byte, 1<<20)), ErrDenied, "s3:PutObject")
				wantError(t, Put(t.Context(), s, "a", make([]byte, 4<<20)), ErrDenied, "s3:PutObject")
			}
			if lost := requests.Load() - uploads; lost != 0 {
				t.Errorf("%d responses to %d uploads were lost", lost, uploads)
			}
		})
	}
}

func TestFullBucket(t *testing.T) {
	for code, want := range map[string]bool{"QuotaExceeded": true, "AccessDenied": false} {
		b := mockBucket(t, func(w http.ResponseWriter, _ *http.Request) { respondError(w, http.StatusForbidden, code) })
		if err := Put(t.Context(), b, "a", nil); IsFull(err) != want {
			t.Errorf("IsFull(%v) = %t", err, !want)
		}
	}
}
