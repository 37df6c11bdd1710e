// Package connection makes clients of a cluster as the flags of the program say, and explains why a request failed: it asks
// each endpoint what is wrong with it.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package connection

import (
	"context"

	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
)

// Session is one client and what is needed to explain its failures.
type Session struct {
	*clientv3.Client
	Settings Settings
	tls      security
	failed   *lastFailure
}

// Prepare makes the printer of a command and the settings of its clients. It makes no connection.
func Prepare[P any](run *program.Run, cmd *cobra.Command, newPrinter func(output.Config) (P, error)) (P, Settings, error) {
	printer, err := program.OpenPrinter(run, cmd, newPrinter)
	if err != nil {
		return printer, Settings{}, err
	}
	s, err := newSettings(run, cmd)
	return printer, s, err
}

// Open makes the printer of a command and a client for all endpoints.
func Open[P any](run *program.Run, cmd *cobra.Command, newPrinter func(output.Config) (P, error)) (P, *Session, error) {
	return OpenToRead(run, cmd, newPrinter, false)
}

// OpenToRead is Open for a command that may need no quorum. If it is serializable, the client is [Settings.Inspecting].
func OpenToRead[P any](run *program.Run, cmd *cobra.Command, newPrinter func(output.Config) (P, error), serializable bool) (P, *Session, error) {
	printer, set, err := Prepare(run, cmd, newPrinter)
	if err != nil {
		return printer, nil, err
	}
	set.inspects = serializable
	s, f := set.Open(set.Spec.Endpoints)
	if f != nil {
		return printer, nil, f
	}
	return printer, s, nil
}

// Open makes a client of the given endpoints. With --user it logs in, so it may block for the dial timeout.
func (s Settings) Open(endpoints []string, more ...grpc.DialOption) (*Session, *exit.Error) {
	secure, wrong := loadTLS(s.Spec.Secure)
	if wrong != nil {
		return nil, wrong
	}
	if refused := s.CheckTrust(endpoints); refused != nil {
		return nil, refused
	}
	spec := s.Spec
	spec.Endpoints, spec.Secure = endpoints, nil
	config, err := clientv3.NewClientConfig(&spec, s.logger)
	if err != nil {
		return nil, exit.Errorf(exit.BadArgs, "%w", err)
	}
	config.TLS = secure.config
	failed := &lastFailure{}
	config.Logger = s.logger
	config.DialOptions = append([]grpc.DialOption{
		grpc.WithChainUnaryInterceptor(failed.unary),
		grpc.WithChainStreamInterceptor(failed.stream),
	}, more...)
	if s.inspects {
		config.DialOptions = append(config.DialOptions, apiext.InspectionOptions()...)
	}
	client, err := clientv3.New(*config)
	if err != nil {
		f := &exit.Error{Code: exit.BadConnection, Err: err}
		r := reach{endpoints: endpoints, tls: secure, waited: s.Spec.DialTimeout, limit: "--dial-timeout", login: config.Username != ""}
		if r.login { // only a member's own reason says more than the hint about logins
			r.condition = func(ctx context.Context, endpoint string) (judge.Condition, string) {
				c, reason := s.condition(ctx, endpoint)
				if c != judge.CatchingUp && c != judge.Rebuilding {
					c = judge.Silent
				}
				return c, reason
			}
		}
		f.Hints = hints(err, r)
		return nil, f
	}
	return &Session{Client: client, Settings: s, tls: secure, failed: failed}, nil
}

// Context bounds one request by --command-timeout.
func (s *Session) Context() (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.Background(), s.Settings.CommandTimeout)
}

// Explain adds to the error of a request what the user can do about it.
func (s *Session) Explain(err error) *exit.Error {
	return &exit.Error{Code: exit.Failure, Err: err, Hints: hints(err, s.reach())}
}

// ExplainWrite is Explain for requests that change something. It says so when the change may have been made.
func (s *Session) ExplainWrite(err error) *exit.Error {
	f := s.Explain(err)
	if s.MayBeApplied(err) {
		f.Hint("the change may still have been applied; check before you retry")
	}
	return f
}

// MayBeApplied reports whether the session's last request, which has failed with err, may still take effect.
func (s *Session) MayBeApplied(err error) bool { return outcomeOpen(err) && !s.failed.neverSent() }

func (s *Session) reach() reach { return s.Settings.reach(s.Endpoints(), s.tls) }

func (s Settings) reach(endpoints []string, secure security) reach {
	return reach{endpoints: endpoints, tls: secure, waited: s.CommandTimeout, limit: "--command-timeout", condition: s.condition}
}
