package differential

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/rsa"
	"crypto/x509"
	"encoding/pem"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/go-hclog"
	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	etcdauth "go.etcd.io/etcd/server/v3/auth"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"go.uber.org/zap"
	"golang.org/x/crypto/bcrypt"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/server/token"
)

// TestTokensOfBoth: with the same --auth-token a member takes the JWTs of an etcd, and an etcd those of a member.
func TestTokensOfBoth(t *testing.T) {
	for method, newKey := range map[string]func() (crypto.Signer, error){
		"RS512": func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 2048) },
		"PS256": func() (crypto.Signer, error) { return rsa.GenerateKey(rand.Reader, 2048) },
		"ES384": func() (crypto.Signer, error) { return ecdsa.GenerateKey(elliptic.P384(), rand.Reader) },
		"EdDSA": func() (crypto.Signer, error) {
			_, key, err := ed25519.GenerateKey(rand.Reader)
			return key, err
		},
		"HS256": nil, // a secret
	} {
		t.Run(method, func(t *testing.T) {
			dir := t.TempDir()
			private, option := []byte("a secret\n"), "jwt,priv-key=DIR/key,ttl=1m,sign-method="+method
			if newKey != nil {
				key, err := newKey()
				if err != nil {
					t.Fatal(err)
				}
				private = inPEM(t, "PRIVATE KEY", key, x509.MarshalPKCS8PrivateKey)
				write(t, filepath.Join(dir, "pub"), inPEM(t, "PUBLIC KEY", key.Public(), x509.MarshalPKIXPublicKey))
				option += ",pub-key=DIR/pub"
			}
			write(t, filepath.Join(dir, "key"), private)
			option = strings.ReplaceAll(option, "DIR", dir)

			etcd := etcdWithRoot(t, option)
			settings, err := token.Parse(option)
			if err != nil {
				t.Fatal(err)
			}
			ours, err := settings.Open(token.Member{Clock: clock{}, Logger: hclog.NewNullLogger()})
			if err != nil {
				t.Fatal(err)
			}

			theirs, err := etcd.Authenticate(t.Context(), "root", "")
			if err != nil {
				t.Fatal(err)
			}
			want := token.Statement{User: "root", Revision: etcd.Revision()}
			if got, err := ours.Check(theirs.GetToken()); got != want || err != nil {
				t.Errorf("etcd's token says %v, %v; want %v", got, err, want)
			}
			text, err := ours.Issue(want, nil)
			if err != nil {
				t.Fatal(err)
			}
			call := metadata.NewIncomingContext(t.Context(), metadata.Pairs(rpctypes.TokenFieldNameGRPC, text))
			if got, err := etcd.AuthInfoFromCtx(call); err != nil || got.Username != want.User || got.Revision != want.Revision {
				t.Errorf("etcd takes our token as %v, %v; want %v", got, err, want)
			}
		})
	}
}

type clock struct{}

func (clock) Now() time.Duration { return 0 }
func (clock) Wall() time.Time    { return time.Now() }

func inPEM[K any](t *testing.T, label string, key K, marshal func(any) ([]byte, error)) []byte {
	t.Helper()
	der, err := marshal(key)
	if err != nil {
		t.Fatal(err)
	}
	return pem.EncodeToMemory(&pem.Block{Type: label, Bytes: der})
}

func write(t *testing.T, path string, data []byte) {
	t.Helper()
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
}

// etcdWithRoot is etcd's own store of users with auth on.
func etcdWithRoot(t *testing.T, option string) etcdauth.AuthStore {
	t.Helper()
	tokens, err := etcdauth.NewTokenProvider(zap.NewNop(), option, nil, time.Minute)
	if err != nil {
		t.Fatal(err)
	}
	db := backend.NewDefaultBackend(zap.NewNop(), filepath.Join(t.TempDir(), "db"))
	s := etcdauth.NewAuthStore(zap.NewNop(), schema.NewAuthBackend(zap.NewNop(), db), tokens, bcrypt.MinCost)
	t.Cleanup(func() {
		if err := s.Close(); err != nil {
			t.Error(err)
		}
		if err := db.Close(); err != nil {
			t.Error(err)
		}
	})
	_, add := s.UserAdd(&etcdserverpb.AuthUserAddRequest{Name: "root", HashedPassword: "aaaa"})
	_, role := s.RoleAdd(&etcdserverpb.AuthRoleAddRequest{Name: "root"})
	_, grant := s.UserGrantRole(&etcdserverpb.AuthUserGrantRoleRequest{User: "root", Role: "root"})
	for _, err := range []error{add, role, grant, s.AuthEnable()} {
		if err != nil {
			t.Fatal(err)
		}
	}
	return s
}
