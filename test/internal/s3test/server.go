// Package s3test runs a real S3 server (versitygw) on loopback for tests, and a proxy that injects faults into its requests. It is not
// meant for users.
package s3test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Every server has this bucket and these credentials.
const (
	Bucket    = "backups"
	Region    = "us-east-1"
	AccessKey = "test-access-key"
	SecretKey = "test-secret-key"
)

// Server is an S3 server that runs until the end of the test.
type Server struct {
	// Dir is the directory of the bucket: the object with key K is the file Dir/K. Unfinished uploads are in Dir/.sgwtmp.
	Dir string
	// Endpoint is the URL of the server.
	Endpoint string

	process *os.Process
	client  *minio.Core
	home    string
	trap    string // the URL of a server that fails the test if it is contacted
}

// Start starts a server with an empty bucket. It builds the module test/internal/s3server on first use, unless S3SERVER_BIN names the program.
// The server needs a temporary directory that supports extended attributes.
func Start(t testing.TB) *Server {
	t.Helper()
	program := cluster.S3Server(t)
	root := t.TempDir()
	address := net.JoinHostPort("127.0.0.1", strconv.Itoa(cluster.ReservePort(t)))
	s := &Server{Dir: filepath.Join(root, Bucket), Endpoint: "http://" + address, home: t.TempDir(), trap: startTrap(t)}
	s.process = launch(t, exec.Command(program, address, root, Region, AccessKey, SecretKey))

	transport := &http.Transport{}
	t.Cleanup(transport.CloseIdleConnections)
	var err error
	s.client, err = minio.NewCore(address, &minio.Options{Creds: credentials.NewStaticV4(AccessKey, SecretKey, ""), Region: Region, Transport: transport})
	if err == nil {
		err = s.client.MakeBucket(context.Background(), Bucket, minio.MakeBucketOptions{})
	}
	if err != nil {
		t.Fatalf("create the bucket: %v", err)
	}
	return s
}

// launch starts the server and waits until it listens. The server exits when its standard input is closed, so it cannot outlive the
// test process.
func launch(t testing.TB, cmd *exec.Cmd) *os.Process {
	t.Helper()
	var stderr strings.Builder
	cmd.Env, cmd.Stderr = []string{}, &stderr
	stdin, err := cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		stdin.Close()
		_ = cmd.Process.Kill() // the test may have stopped or killed the process
		_ = cmd.Wait()
		if t.Failed() && stderr.Len() > 0 {
			t.Logf("S3 server log:\n%s", &stderr)
		}
	})
	timeout := time.AfterFunc(time.Minute, func() { _ = cmd.Process.Kill() })
	defer timeout.Stop()
	for lines := bufio.NewScanner(stdout); lines.Scan(); {
		if lines.Text() == "ready" {
			go io.Copy(io.Discard, stdout)
			return cmd.Process
		}
	}
	t.Fatal("the S3 server did not start")
	return nil
}

func startTrap(t testing.TB) string {
	trap := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		t.Errorf("unexpected request to an endpoint other than the S3 server: %s %s%s", r.Method, r.Host, r.URL.Path)
		w.WriteHeader(http.StatusForbidden)
	}))
	t.Cleanup(trap.Close)
	return trap.URL
}

// URL returns the s3:// URL of a key or prefix in the bucket.
func (s *Server) URL(key string) string { return strings.TrimSuffix("s3://"+Bucket+"/"+key, "/") }

// PID returns the process ID of the server.
func (s *Server) PID() int { return s.process.Pid }

// Env returns the environment variables for a client of the server. Every other endpoint, and the HTTP proxy, is a loopback server that
// fails the test if it is contacted. Unused variables are set to "", so the result can be appended to os.Environ().
func (s *Server) Env() []string { return s.env(s.Endpoint) }

func (s *Server) env(endpoint string) []string {
	env := []string{
		"AWS_ENDPOINT_URL=" + endpoint, "AWS_REGION=" + Region, "AWS_ACCESS_KEY_ID=" + AccessKey, "AWS_SECRET_ACCESS_KEY=" + SecretKey,
		"HOME=" + s.home,
		"AWS_MAX_ATTEMPTS=7", // without it, a test that loses the bucket in mid-transfer waits for minutes
	}
	for _, name := range []string{
		"AWS_ENDPOINT_URL_STS", "AWS_ENDPOINT_URL_SSO", "AWS_EC2_METADATA_SERVICE_ENDPOINT", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
		"HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy",
	} {
		env = append(env, name+"="+s.trap)
	}
	for _, name := range []string{
		"AWS_ENDPOINT_URL_S3", "AWS_DEFAULT_REGION", "AWS_SESSION_TOKEN", "AWS_PROFILE", "AWS_CONFIG_FILE", "AWS_SHARED_CREDENTIALS_FILE",
		"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_CA_BUNDLE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI",
		"AWS_CONTAINER_AUTHORIZATION_TOKEN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "NO_PROXY", "no_proxy",
		"AWS_DEFAULT_PROFILE", "AWS_S3_ADDRESSING_STYLE",
	} {
		env = append(env, name+"=")
	}
	return env
}

// Getenv returns a lookup function for NAME=value pairs. As in exec.Cmd, the last value of a name takes precedence.
func Getenv(env []string) func(string) string {
	return func(name string) string {
		for _, pair := range slices.Backward(env) {
			if value, ok := strings.CutPrefix(pair, name+"="); ok {
				return value
			}
		}
		return ""
	}
}

// Store opens a prefix of the bucket.
func (s *Server) Store(t testing.TB, prefix string) objstore.Store {
	t.Helper()
	return openStore(t, s.URL(prefix), s.Env())
}

func openStore(t testing.TB, url string, env []string) objstore.Store {
	t.Helper()
	store, err := objstore.OpenBucket(url, objstore.Options{Getenv: Getenv(env)})
	if err != nil {
		t.Fatal(err)
	}
	return store
}

// UnfinishedUploads returns the keys of the multipart uploads that are neither completed nor aborted.
func (s *Server) UnfinishedUploads(t testing.TB) (keys []string) {
	t.Helper()
	result, err := s.client.ListMultipartUploads(context.Background(), Bucket, "", "", "", "", 1000)
	if err != nil {
		t.Fatalf("list multipart uploads: %v", err)
	}
	for _, upload := range result.Uploads {
		keys = append(keys, upload.Key)
	}
	return keys
}
