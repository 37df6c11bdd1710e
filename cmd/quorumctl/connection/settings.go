package connection

import (
	"context"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"google.golang.org/grpc/grpclog"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/client/pkg/v3/logutil"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// Settings are what clients are made of: the flags that every command takes, checked, with what the environment says.
type Settings struct {
	Spec           clientv3.ConfigSpec // its endpoints are the user's, and so get the credentials
	CommandTimeout time.Duration
	logger         *zap.Logger
	inspects       bool
	drillToken     bool // the command sends one
	forCluster     bool
}

// Inspecting returns settings whose clients also reach a member that is not ready after its start. They are for questions about single members
// and for serializable reads. Any other client should leave such a member alone, and use the ones that serve.
func (s Settings) Inspecting() Settings {
	s.inspects = true
	return s
}

func newSettings(run *program.Run, cmd *cobra.Command) (Settings, error) {
	g := &run.Flags
	logger := zap.NewNop() // the client library logs every retry; Explain says what matters
	if g.Debug {
		grpclog.SetLoggerV2(grpclog.NewLoggerV2WithVerbosity(run.Stderr, run.Stderr, run.Stderr, 4))
		run.LogSettings(cmd)
		encoder := zapcore.NewJSONEncoder(logutil.DefaultZapLoggerConfig.EncoderConfig)
		logger = zap.New(zapcore.NewCore(encoder, zapcore.Lock(zapcore.AddSync(run.Stderr)), zap.InfoLevel), zap.AddCaller())
	}
	for _, name := range []string{"cert", "key", "cacert"} {
		if f := cmd.Flags().Lookup(name); f.Changed && f.Value.String() == "" {
			return Settings{}, exit.Errorf(exit.BadArgs, "empty string is passed to --%s option", name).
				Hint("set --%s to a PEM file, or omit the flag", name)
		}
	}
	endpoints, err := findEndpoints(run, cmd)
	if err != nil {
		return Settings{}, err
	}
	secure := &clientv3.SecureConfig{
		Cert: g.Cert, Key: g.Key, Cacert: g.Cacert,
		InsecureTransport: g.InsecureTransport, InsecureSkipVerify: g.InsecureSkipVerify,
	}
	if !g.InsecureDiscovery {
		secure.ServerName = g.DiscoverySRV
	}
	auth, err := authentication(run)
	if err != nil {
		return Settings{}, err
	}
	return Settings{
		Spec: clientv3.ConfigSpec{
			Endpoints:   endpoints,
			DialTimeout: g.DialTimeout, KeepAliveTime: g.KeepaliveTime, KeepAliveTimeout: g.KeepaliveTimeout,
			MaxCallSendMsgSize: g.MaxRequestBytes, MaxCallRecvMsgSize: g.MaxRecvBytes,
			Secure: secure, Auth: auth,
		},
		CommandTimeout: g.CommandTimeout,
		logger:         logger,
		drillToken:     hasDrillToken(run, cmd),
	}, nil
}

func findEndpoints(run *program.Run, cmd *cobra.Command) (found []string, err error) {
	g := &run.Flags
	if g.DiscoverySRV != "" {
		return discoverEndpoints(run, cmd)
	}
	for _, ep := range g.Endpoints {
		ep = strings.TrimSpace(ep)
		if bracketless(ep) {
			return nil, exit.Errorf(exit.BadArgs, "endpoint %s: an IPv6 address needs brackets", ep).
				Hint("use [ADDRESS]:PORT, such as [::1]:2379")
		}
		found = append(found, ep)
	}
	return found, nil
}

// bracketless finds an IPv6 address whose last part could as well be the port.
func bracketless(endpoint string) bool {
	network, address := networkAddress(endpoint)
	return network == "tcp" && strings.Count(address, ":") > 1 && !strings.HasPrefix(address, "[")
}

// authentication returns nil without --user and --auth-jwt-token. A token wins over a user.
func authentication(run *program.Run) (*clientv3.AuthConfig, error) {
	if run.Flags.Token != "" {
		return &clientv3.AuthConfig{Token: run.Flags.Token}, nil
	}
	return Login(run, run.Flags.User, run.Flags.Password, "Password")
}

// Login takes the password from where it was given, or asks for it. It returns nil when there is no user.
func Login(run *program.Run, user, password, prompt string) (*clientv3.AuthConfig, error) {
	switch {
	case user == "":
		return nil, nil
	case password != "":
		return &clientv3.AuthConfig{Username: user, Password: password}, nil
	}
	if name, password, ok := strings.Cut(user, ":"); ok {
		return &clientv3.AuthConfig{Username: name, Password: password}, nil
	}
	password, err := run.AskPassword(prompt)
	if err != nil {
		return nil, exit.Errorf(exit.Failure, "read password: %w", err).Hint("pass the password with --password or --user name:password")
	}
	return &clientv3.AuthConfig{Username: user, Password: password}, nil
}

// Ask makes a client of the endpoints for one request, and explains why the request failed. It ends within --command-timeout.
func (s Settings) Ask(ctx context.Context, endpoints []string, request func(context.Context, *Session) error) *exit.Error {
	c, failed := s.Open(endpoints)
	if failed != nil {
		return failed
	}
	defer c.Close()
	ctx, cancel := context.WithTimeout(ctx, s.CommandTimeout)
	defer cancel()
	if err := request(ctx, c); err != nil {
		return c.Explain(err)
	}
	return nil
}

// Members asks for the members of the cluster.
func (s Settings) Members(ctx context.Context) (members []*pb.Member, failed *exit.Error) {
	failed = s.Ask(ctx, s.Spec.Endpoints, func(ctx context.Context, c *Session) error {
		r, err := c.MemberList(ctx)
		if err == nil {
			members = r.Members
		}
		return err
	})
	return members, failed
}

// NoEndpoints is the error of a command that asks each endpoint by itself, and has none.
func NoEndpoints() *exit.Error {
	err := clientv3.ErrNoAvailableEndpoints
	return &exit.Error{Code: exit.BadConnection, Err: err, Hints: hints(err, reach{})}
}
