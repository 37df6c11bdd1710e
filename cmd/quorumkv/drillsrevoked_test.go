package main

import (
	"context"
	"net"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/credentials"

	"github.com/quorumkv/quorumkv/internal/certs"
	"github.com/quorumkv/quorumkv/internal/certs/issue"
	"github.com/quorumkv/quorumkv/server/ui"
)

// A drill from the web UI sends the user's token to all members, so its connection to a revoked member must end.
func TestDrillClientLeavesRevokedMember(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	f := issue.Folder{Dir: t.TempDir()}
	_, err := f.Init()
	must(err)
	open := func(name string) (*certs.Side, issue.Issued) {
		made, err := f.Member(name, []string{"127.0.0.1"})
		must(err)
		files := certs.Files{Cert: made.CertFile, Key: made.KeyFile, CA: f.CAFile(), CRL: f.CRLFile()}
		side, err := certs.Open(certs.Clients, files, certs.Policy{}, hclog.NewNullLogger())
		must(err)
		return side, made
	}
	own, _ := open("n1")
	other, made := open("n2")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	must(err)
	member := grpc.NewServer(grpc.Creds(credentials.NewTLS(other.Server())))
	go member.Serve(l)
	defer member.Stop()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	defer cancel()
	go own.Run(ctx)

	client, err := memberClient("https://"+l.Addr().String(), ui.Order{TLS: own.Client, Revocations: own})
	must(err)
	defer client.Close()
	conn := client.ActiveConnection()
	conn.Connect()
	for state := conn.GetState(); state != connectivity.Ready; state = conn.GetState() {
		if !conn.WaitForStateChange(ctx, state) {
			t.Fatalf("not connected: %v", state)
		}
	}
	_, err = f.Revoke(made.Cert)
	must(err)
	if !conn.WaitForStateChange(ctx, connectivity.Ready) {
		t.Error("the connection to the revoked member stays open")
	}
}
