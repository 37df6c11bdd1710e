// Package fakenode is a server as far as package local and its users look, for their tests: a configuration file, /health,
// /metrics, the members and signals. A test binary becomes one when it is executed again; see Main.
package fakenode

import (
	"context"
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/signal"
	"slices"
	"strconv"
	"strings"
	"syscall"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.yaml.in/yaml/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/certs/pemfile"
	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// Variables that tell fake nodes, by name and separated by commas, how to behave.
const (
	Broken = "TEST_BROKEN" // end at once with status 3, or 4 if its log takes nothing
	Sick   = "TEST_SICK"   // never healthy
	Deaf   = "TEST_DEAF"   // ignore SIGTERM

	Indispensable = "TEST_INDISPENSABLE" // cannot be removed

	Users = "TEST_USERS" // not empty: authentication is on, in the whole cluster
)

// Leader is the node that all fake nodes take for the leader.
const Leader = "n2"

// config is a node's configuration file.
type config map[string]string

// Main runs a fake node with a server's arguments, --config-file FILE, until a signal ends it, and returns its exit status.
func Main(args []string) int {
	cfg, err := load(args, os.Environ())
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 2
	}
	name := cfg["name"]
	is := func(variable string) bool { return concerns(variable, name) }
	fmt.Fprintf(os.Stderr, "fake node %s starts\n", name)
	if is(Broken) {
		if _, err := fmt.Fprintln(os.Stderr, "the disk is on fire"); err != nil {
			return 4 // told apart from a log that was written and not read
		}
		return 3
	}
	signals := make(chan os.Signal, 8) // the runtime sends, the loop below receives
	signal.Notify(signals, syscall.SIGINT, syscall.SIGTERM)
	list := newMembers(cfg)
	member, err := list.enter(cfg)
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	if !member {
		fmt.Fprintf(os.Stderr, "fake node %s was removed\n", name)
		return 0
	}
	front, err := serve(cfg, list, is(Sick))
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		return 1
	}
	for s := range signals {
		fmt.Fprintf(os.Stderr, "fake node %s got %v\n", name, s)
		if !is(Deaf) {
			front.Close()
			return 0
		}
	}
	return 0
}

// concerns tells whether a variable names a node.
func concerns(variable, node string) bool {
	return slices.Contains(strings.Split(os.Getenv(variable), ","), node)
}

// load reads the file, as a real server would: variables of the environment go before it, so there must be none.
func load(args, environ []string) (config, error) {
	for _, entry := range environ {
		for _, prefix := range values.EnvPrefixes {
			if strings.HasPrefix(entry, prefix) {
				return nil, fmt.Errorf("the environment configures the node: %s", entry)
			}
		}
	}
	flags := flag.NewFlagSet("", flag.ContinueOnError)
	file, join, replace := flags.String("config-file", "", ""), flags.String("join", "", ""), flags.Bool("replace", false, "")
	if err := flags.Parse(args); err != nil || *file == "" || flags.NArg() > 0 {
		return nil, fmt.Errorf("arguments %q, want --config-file FILE: %w", args, err)
	}
	text, err := os.ReadFile(*file)
	if err != nil {
		return nil, err
	}
	cfg := config{}
	if *replace {
		fmt.Fprintf(os.Stderr, "it joins %s as another member\n", *join)
	}
	return cfg, yaml.Unmarshal(text, &cfg)
}

// serve answers clients until the server is closed.
func serve(cfg config, list members, sick bool) (*http.Server, error) {
	clients, err := url.Parse(cfg["listen-client-urls"])
	if err != nil {
		return nil, err
	}
	secure, err := security(cfg)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", clients.Host)
	if err != nil {
		return nil, err
	}
	if err := acceptPeers(cfg); err != nil {
		return nil, err
	}
	calls := grpc.NewServer()
	pb.RegisterMaintenanceServer(calls, maintenance{name: cfg["name"]})
	pb.RegisterAuthServer(calls, auth{})
	pb.RegisterKVServer(calls, kv{members: list})
	pb.RegisterClusterServer(calls, cluster{members: list})
	front := &http.Server{Protocols: new(http.Protocols), TLSConfig: secure, ErrorLog: log.New(io.Discard, "", 0)}
	front.Protocols.SetHTTP1(true)
	front.Protocols.SetHTTP2(true)
	front.Protocols.SetUnencryptedHTTP2(true)
	front.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case r.ProtoMajor == 2:
			calls.ServeHTTP(w, r)
		case r.URL.Path == "/metrics":
			leads := 0
			if cfg["name"] == Leader {
				leads = 1
			}
			fmt.Fprintf(w, "etcd_server_is_leader %d\netcd_server_is_learner 0\n", leads)
		case sick:
			w.WriteHeader(http.StatusServiceUnavailable)
			fmt.Fprint(w, `{"health":"false","reason":"RAFT NO LEADER"}`)
		default:
			fmt.Fprint(w, `{"health":"true","reason":""}`)
		}
	})
	go func() {
		serve := front.Serve
		if secure != nil {
			serve = func(l net.Listener) error { return front.ServeTLS(l, "", "") }
		}
		if err := serve(listener); !errors.Is(err, http.ErrServerClosed) {
			fmt.Fprintln(os.Stderr, err)
		}
	}()
	return front, nil
}

// security is nil for a node without a certificate. With one, the node wants certificates of its clients.
func security(cfg config) (*tls.Config, error) {
	if cfg["cert-file"] == "" {
		return nil, nil
	}
	pair, err := tls.LoadX509KeyPair(cfg["cert-file"], cfg["key-file"])
	if err != nil {
		return nil, err
	}
	ca, err := pemfile.Open(cfg["trusted-ca-file"])
	if err != nil {
		return nil, err
	}
	return &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: ca.Pool(), ClientAuth: tls.RequireAndVerifyClientCert}, nil
}

type maintenance struct {
	pb.UnimplementedMaintenanceServer
	name string
}

func (m maintenance) Status(context.Context, *pb.StatusRequest) (*pb.StatusResponse, error) {
	return &pb.StatusResponse{Header: &pb.ResponseHeader{MemberId: ID(m.name)}, Leader: ID(Leader)}, nil
}

// MoveLeader is only noted: all fake nodes go on to take Leader for the leader.
func (m maintenance) MoveLeader(_ context.Context, r *pb.MoveLeaderRequest) (*pb.MoveLeaderResponse, error) {
	fmt.Fprintf(os.Stderr, "fake node %s hands leadership over to %d\n", m.name, r.TargetID)
	return &pb.MoveLeaderResponse{Header: &pb.ResponseHeader{}}, nil
}

type auth struct{ pb.UnimplementedAuthServer }

func (auth) AuthStatus(context.Context, *pb.AuthStatusRequest) (*pb.AuthStatusResponse, error) {
	return &pb.AuthStatusResponse{Header: &pb.ResponseHeader{}, Enabled: os.Getenv(Users) != ""}, nil
}

// ID is the member id of a fake node.
func ID(name string) uint64 {
	id, err := strconv.ParseUint(strings.TrimPrefix(name, "n"), 10, 64)
	if err != nil {
		panic(err)
	}
	return id
}
