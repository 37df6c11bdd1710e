package objstore

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

const (
	testSecret   = "planted-secret"
	emptyListing = `<ListBucketResult></ListBucketResult>`
)

// TestMain removes the AWS settings of the process, which minio-go's providers would read.
func TestMain(m *testing.M) {
	for _, pair := range os.Environ() {
		if name, _, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Exit(m.Run())
}

type vars map[string]string

func (v vars) get(name string) string { return v[name] }

// with returns a copy with further name and value pairs.
func (v vars) with(pairs ...string) vars {
	v = maps.Clone(v)
	for i := 0; i < len(pairs); i += 2 {
		v[pairs[i]] = pairs[i+1]
	}
	return v
}

func (v vars) withKey() vars {
	return v.with("AWS_ACCESS_KEY_ID", "ENV", "AWS_SECRET_ACCESS_KEY", testSecret)
}

func serve(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return server.URL
}

// mockEnv returns variables without credentials. Every endpoint except the S3 mock is a loopback server that fails the test.
func mockEnv(t *testing.T, s3 http.HandlerFunc) vars {
	trap := serve(t, func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request %s %s%s", r.Method, r.Host, r.URL.Path)
		w.WriteHeader(http.StatusForbidden)
	})
	env := vars{
		"HOME": t.TempDir(), "AWS_REGION": "us-east-1", "AWS_ENDPOINT_URL": trap, "AWS_ENDPOINT_URL_STS": trap, "AWS_ENDPOINT_URL_SSO": trap,
		"AWS_EC2_METADATA_SERVICE_ENDPOINT": trap, "AWS_CONTAINER_CREDENTIALS_FULL_URI": trap, "HTTP_PROXY": trap, "HTTPS_PROXY": trap,
	}
	if s3 != nil {
		env["AWS_ENDPOINT_URL"] = serve(t, s3)
	}
	return env
}

// openMock opens a bucket with short pauses and parts of 10 bytes.
func openMock(t *testing.T, env vars, instanceRole bool) *bucket {
	t.Helper()
	store, err := OpenBucket("s3://bucket/prefix", Options{Getenv: env.get, InstanceRole: instanceRole})
	must(t, err)
	b := store.(*bucket)
	b.retries.firstPause, b.retries.timeout, b.minPartSize = time.Microsecond, 0, 10
	return b
}

func mockBucket(t *testing.T, s3 http.HandlerFunc) *bucket {
	t.Helper()
	return openMock(t, mockEnv(t, s3).withKey(), false)
}

func respondError(w http.ResponseWriter, status int, code string) {
	w.WriteHeader(status)
	fmt.Fprintf(w, "<Error><Code>%s</Code><Message>line 1\nline 2</Message><RequestId>%d</RequestId></Error>", code, time.Now().UnixNano())
}

func objectHeaders(w http.ResponseWriter, etag string) {
	w.Header().Set("ETag", `"`+etag+`"`)
	w.Header().Set("Last-Modified", "Mon, 02 Jan 2006 15:04:05 GMT")
}

var must = testkit.Must

func writeFile(t *testing.T, path, content string) string {
	t.Helper()
	must(t, os.MkdirAll(filepath.Dir(path), 0o700))
	must(t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func read(t *testing.T, s Store, name string) (string, error) {
	r, _, err := s.Open(t.Context(), name)
	if err != nil {
		return "", err
	}
	defer r.Close()
	content, err := io.ReadAll(r)
	return string(content), err
}

// wantError checks that err is an *Error of one line, with a hint and without the secret, that matches no other cause than kind, and
// that its message or hint contains text.
func wantError(t *testing.T, err, kind error, text string) {
	t.Helper()
	e, ok := errors.AsType[*Error](err)
	if !ok {
		t.Fatalf("got %v, want an *Error with %q", err, text)
	}
	for _, cause := range []error{ErrUnreachable, ErrDenied, ErrCredentials, ErrNoBucket, ErrArchived, fs.ErrNotExist, io.EOF} {
		if errors.Is(err, cause) != (cause == kind) {
			t.Errorf("errors.Is(%q, %q) = %v", err, cause, cause != kind)
		}
	}
	all := e.Error() + "; " + e.Hint
	if e.Hint == "" || strings.Contains(all, "\n") || strings.Contains(all, testSecret) || !strings.Contains(all, text) {
		t.Errorf("got %q, want one line with a hint, with %q and without the secret", all, text)
	}
}
