package connection

import (
	"context"
	"errors"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/judge/survey"
)

// Surveyor returns a surveyor that contacts only the endpoints that it is given, even members that are not ready after their start.
func (s Settings) Surveyor() survey.Surveyor {
	return survey.Surveyor{Dial: s.Inspecting().dial, Timeout: s.CommandTimeout}
}

// DiscoveringSurveyor returns a surveyor that may also contact the advertised URLs of other members.
func (s Settings) DiscoveringSurveyor() survey.Surveyor {
	surveyor := s.Surveyor()
	surveyor.Trusts = s.trusts
	return surveyor
}

func (s Settings) dial(ctx context.Context, endpoint string, anonymous bool, options ...grpc.DialOption) (*clientv3.Client, error) {
	if anonymous {
		s.Spec.Auth, s.drillToken = nil, false
		if s.Spec.Secure != nil {
			secure := *s.Spec.Secure
			secure.Cert, secure.Key = "", ""
			s.Spec.Secure = &secure
		}
	}
	session, failed := s.Open([]string{endpoint}, options...)
	if failed != nil {
		return nil, failed
	}
	context.AfterFunc(ctx, func() { session.Close() })
	return session.Client, nil
}

// ExplainWitness adds to the error of a question what the user can do about it. If the witness has no client, that is the error instead.
func (s Settings) ExplainWitness(w judge.Witness, err error) *exit.Error {
	if failed, ok := errors.AsType[*exit.Error](w.ConnectErr); ok {
		return failed
	}
	secure, _ := loadTLS(s.Spec.Secure) // an error would be the witness's
	return &exit.Error{Code: exit.Failure, Err: err, Hints: hints(err, s.reach([]string{w.Endpoint}, secure))}
}

// condition asks one endpoint without a login, because a refusal is a response too.
func (s Settings) condition(ctx context.Context, endpoint string) (_ judge.Condition, refusal string) {
	s.Spec.Auth, s.CommandTimeout = nil, probeTimeout
	w := s.Surveyor().Judge(ctx, []string{endpoint}, survey.Questions{Status: true, Read: true}).Witnesses[0]
	return w.Condition(), w.Refusal
}
