package program

import (
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
)

// DefaultEndpoint is where a server listens that was started without flags.
const DefaultEndpoint = "127.0.0.1:2379"

// Flags are the flags that every command takes. Names, short forms and defaults are etcdctl's.
type Flags struct {
	Endpoints []string

	format string
	hex    bool
	Debug  bool

	DialTimeout      time.Duration
	CommandTimeout   time.Duration
	KeepaliveTime    time.Duration
	KeepaliveTimeout time.Duration
	MaxRequestBytes  int
	MaxRecvBytes     int

	Cert, Key, Cacert  string
	InsecureTransport  bool
	InsecureSkipVerify bool

	User, Password, Token string

	DiscoverySRV      string
	DiscoverySRVName  string
	InsecureDiscovery bool
}

// register adds the flags to root. They are hidden from the help of single commands, where they would bury the
// command's own; `quorumctl options` lists them.
func (g *Flags) register(root *cobra.Command) {
	fs := root.PersistentFlags()
	fs.StringSliceVar(&g.Endpoints, "endpoints", []string{DefaultEndpoint},
		"comma-separated server endpoints: host:port, http://..., https://... or unix:///path")

	fs.StringVarP(&g.format, "write-out", "w", "simple", "output format: fields, json, protobuf, simple or table")
	fs.BoolVar(&g.hex, "hex", false, "print keys, values and IDs in hexadecimal")
	fs.BoolVar(&g.Debug, "debug", false, "log the settings and all client activity to standard error")

	fs.DurationVar(&g.DialTimeout, "dial-timeout", 2*time.Second, "timeout for connecting and logging in with --user")
	fs.DurationVar(&g.CommandTimeout, "command-timeout", 5*time.Second,
		"timeout for each request, including the time to connect")
	fs.DurationVar(&g.KeepaliveTime, "keepalive-time", 2*time.Second,
		"idle time after which a keepalive ping is sent (the client library raises it to at least 10s)")
	fs.DurationVar(&g.KeepaliveTimeout, "keepalive-timeout", 6*time.Second,
		"time to wait for the response to a keepalive ping before the connection is closed")
	fs.IntVar(&g.MaxRequestBytes, "max-request-bytes", 0, "maximum request size in bytes (0: 2 MiB)")
	fs.IntVar(&g.MaxRecvBytes, "max-recv-bytes", 0, "maximum response size in bytes (0: 2 GiB)")

	fs.StringVar(&g.Cert, "cert", "", "client certificate file (PEM) for mutual TLS")
	fs.StringVar(&g.Key, "key", "", "private key file (PEM) for --cert")
	fs.StringVar(&g.Cacert, "cacert", "", "CA certificate file (PEM) for verifying server certificates")
	fs.BoolVar(&g.InsecureTransport, "insecure-transport", true,
		"connect without TLS to endpoints that have no scheme, unless another TLS flag is set")
	fs.BoolVar(&g.InsecureSkipVerify, "insecure-skip-tls-verify", false,
		"use TLS without verifying the server certificate (for tests only)")

	fs.StringVar(&g.User, "user", "", "user to log in as: name or name:password (prompts if no password is given)")
	fs.StringVar(&g.Password, "password", "", "password for --user, which then must be a name only")
	fs.StringVar(&g.Token, "auth-jwt-token", "", "authenticate with this JWT instead of --user and --password")

	fs.StringVarP(&g.DiscoverySRV, "discovery-srv", "d", "", "discover endpoints from the DNS SRV records of this domain")
	fs.StringVar(&g.DiscoverySRVName, "discovery-srv-name", "", "suffix of the SRV service name to look up")
	fs.BoolVar(&g.InsecureDiscovery, "insecure-discovery", true,
		"accept SRV records that TLS cannot verify; with credentials or TLS flags, only if set explicitly")

	fs.VisitAll(func(f *pflag.Flag) { f.Hidden = true })
	CompleteFlag(root, "write-out", output.Formats...)
}
