package server

import (
	"context"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/authz"
	"github.com/quorumkv/quorumkv/storage/auth"
)

func TestCallersOfAMemberWithoutAState(t *testing.T) {
	const path = "/var/lib/quorumkv/state"
	n, e := serveUsers(t)
	users, conn := n.Users(), e.dial(t)
	login, err := pb.NewAuthClient(conn).Authenticate(testContext(t), &pb.AuthenticateRequest{Name: "ann", Password: "ann"})
	noErrors(t, err)
	n.change(func(s *raftnode.Status) { s.Damage = path + " is corrupt" })
	sameKeys := func(cfg *edgeConfig) { cfg.tokens = e.api.authz.Tokens }
	noKeys := func(cfg *edgeConfig) { cfg.tokens = simpleTokens(t, newSoloNode(t), testMember+1) }
	for name, tc := range map[string]struct {
		users       *auth.State
		keys        func(*edgeConfig)
		token, cert string
		want        codes.Code
	}{
		"users unknown":              {keys: sameKeys, want: codes.Unavailable},
		"users unknown, token":       {keys: sameKeys, token: login.Token, want: codes.Unavailable},
		"users unknown, certificate": {keys: sameKeys, cert: "ann"},
		"authentication was off":     {keys: sameKeys, users: newSoloNode(t).Users()},
		"anonymous":                  {keys: sameKeys, users: users, want: codes.InvalidArgument},
		"invalid token":              {keys: sameKeys, users: users, token: "x", want: codes.Unauthenticated},
		"valid token":                {keys: sameKeys, users: users, token: login.Token},
		"token of another member":    {keys: noKeys, users: users, token: login.Token, want: codes.Unavailable},
	} {
		cfg := testConfig()
		tc.keys(&cfg)
		a := testAPI(t, nodeWithoutState{n, tc.users}, cfg)
		ctx := metadata.NewIncomingContext(testContext(t), metadata.Pairs("quorumkv-cause-token", tc.token, authz.CauseName, tc.cert))
		for method, rule := range methodRules {
			if rule.access == authz.ByAll || method == pb.Maintenance_Status_FullMethodName {
				continue
			}
			_, err := a.authz.Permit(ctx, rule.access, nil)
			want := codes.Unavailable
			if rule.access == authz.ByUser {
				want = tc.want
			}
			if status.Code(err) != want {
				t.Errorf("%s: %s: %v", name, method, err)
			}
		}

		// Status also responds to a caller that cannot be checked, without the details.
		_, resp, err := a.callHandler(ctx, methodRules[pb.Maintenance_Status_FullMethodName], nil, func(ctx context.Context, _ any) (any, error) {
			return (&maintenanceServer{api: a}).Status(ctx, nil)
		})
		if tc.want != codes.OK && tc.want != codes.Unavailable {
			if status.Code(err) != tc.want {
				t.Errorf("%s: status: %v", name, err)
			}
			continue
		}
		noErrors(t, err)
		problems := resp.(*pb.StatusResponse).Errors
		if !apiext.IsRebuilding(problems) || strings.Contains(strings.Join(problems, " "), path) != (tc.want == codes.OK) {
			t.Errorf("%s: the status has the errors %q", name, problems)
		}
	}
}
