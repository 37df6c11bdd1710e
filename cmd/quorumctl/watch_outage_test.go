package main

import (
	"bufio"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
)

// The server closes the connection of a watch and rejects its certificate from then on, as after a revocation.
func TestWatchReportsWhyItCannotReconnect(t *testing.T) {
	t.Parallel()
	folder := issue.Folder{Dir: t.TempDir()}
	_, initErr := folder.Init()
	member, memberErr := folder.Member("n1", []string{"10.0.0.1"})
	client, clientErr := folder.Client("alice")
	pair, pairErr := tls.LoadX509KeyPair(member.CertFile, member.KeyFile)
	if err := errors.Join(initErr, memberErr, clientErr, pairErr); err != nil {
		t.Fatal(err)
	}
	var revoked atomic.Bool
	var conn atomic.Pointer[net.Conn]
	server := fakeserver.Start(t, grpc.Creds(credentials.NewTLS(&tls.Config{
		Certificates: []tls.Certificate{pair},
		ClientAuth:   tls.RequireAnyClientCert,
		GetConfigForClient: func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
			conn.Store(&hello.Conn)
			return nil, nil
		},
		VerifyConnection: func(tls.ConnectionState) error {
			if revoked.Load() {
				return errors.New("revoked")
			}
			return nil
		},
	})))

	output, input := io.Pipe()
	timeout := time.AfterFunc(time.Minute, func() { output.Close() })
	defer timeout.Stop()
	go func() {
		defer input.Close()
		newApp(strings.NewReader(""), input, input, nil).run([]string{"watch", "a", "--rev", fmt.Sprint(fakeserver.Header().Revision),
			"--endpoints", "https://" + server.Address, "--cacert", folder.CAFile(), "--cert", client.CertFile, "--key", client.KeyFile})
	}()
	lines := bufio.NewScanner(output)
	await := func(text string) {
		t.Helper()
		for lines.Scan() {
			t.Log(lines.Text())
			if strings.Contains(lines.Text(), text) {
				return
			}
		}
		t.Fatalf("the watch did not print %q", text)
	}
	await("DELETE")
	revoked.Store(true)
	(*conn.Load()).Close()
	await("rejects the certificate in --cert")

	// The watch keeps trying: it receives the error of its next request.
	server.Fail("Watch", codes.InvalidArgument, "end of the test")
	revoked.Store(false)
	await("end of the test")
	io.Copy(io.Discard, output)
}
