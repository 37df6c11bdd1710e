package takeover

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"go.etcd.io/bbolt"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	timeout  = 2 * time.Minute
	password = "secret"
)

var must = testkit.Must

// errOf returns the error of a call whose response does not matter.
func errOf[T any](_ T, err error) error { return err }

func deadline(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	t.Cleanup(cancel)
	return ctx
}

func run(t *testing.T, program string, args ...string) {
	t.Helper()
	if r := cluster.Run(t, program, args, timeout); r.Code != 0 {
		t.Fatalf("%s %q: exit code %d\n%s%s", program, args, r.Code, r.Stdout, r.Stderr)
	}
}

// shape describes a cluster. With auth, the user app may write below /app/.
type shape struct {
	nodes      int
	auth, mTLS bool
}

// site is a cluster that begins as etcd.
type site struct {
	*cluster.Cluster
	shape
	t   *testing.T
	tls *tls.Config

	quorumKV cluster.Program
	// flags are added to a member's command line for QuorumKV.
	flags map[*cluster.Node][]string
}

func newSite(t *testing.T, sh shape, flags ...string) *site {
	s := &site{shape: sh, t: t, quorumKV: cluster.QuorumKV(t), flags: map[*cluster.Node][]string{}}
	config := cluster.Config{Nodes: sh.nodes, Program: cluster.Etcd(t), Flags: append(flags, "--bcrypt-cost=4")}
	if sh.mTLS {
		s.secure(&config)
	}
	s.Cluster = cluster.New(t, config)
	return s
}

// secure requires certificates of clients and peers.
func (s *site) secure(config *cluster.Config) {
	dir := filepath.Join(s.t.TempDir(), "tls")
	cert := func(words ...string) {
		run(s.t, cluster.Quorumctl(s.t), slices.Concat([]string{"cert"}, words, []string{"--dir", dir})...)
	}
	cert("init")
	cert("client", "app")
	ca := filepath.Join(dir, "ca.crt")
	pair, err := tls.LoadX509KeyPair(filepath.Join(dir, "client-app.crt"), filepath.Join(dir, "client-app.key"))
	must(s.t, err)
	pem, err := os.ReadFile(ca)
	must(s.t, err)
	s.tls = &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: x509.NewCertPool()}
	s.tls.RootCAs.AppendCertsFromPEM(pem)
	config.Secure, config.TLS = true, s.tls
	config.NodeFlags = func(name string) []string {
		cert("member", name, "127.0.0.1")
		own := filepath.Join(dir, name)
		return []string{
			"--cert-file=" + own + ".crt", "--key-file=" + own + ".key", "--trusted-ca-file=" + ca, "--client-cert-auth",
			"--peer-cert-file=" + own + ".crt", "--peer-key-file=" + own + ".key", "--peer-trusted-ca-file=" + ca, "--peer-client-cert-auth",
		}
	}
}

// startEtcd starts a new etcd cluster, and creates the users.
func startEtcd(t *testing.T, sh shape, flags ...string) *site {
	s := newSite(t, sh, flags...)
	s.StartAll()
	if sh.auth {
		ctx, c := deadline(t), s.Client()
		for _, name := range []string{"root", "app"} {
			must(t, errors.Join(errOf(c.UserAdd(ctx, name, password)), errOf(c.RoleAdd(ctx, name)), errOf(c.UserGrantRole(ctx, name, name))))
		}
		must(t, errOf(c.RoleGrantPermission(ctx, "app", "/app/", "/app0", clientv3.PermissionType(clientv3.PermReadWrite))))
		must(t, errOf(c.AuthEnable(ctx)))
		must(t, errOf(s.connect("root", 0).Put(ctx, "/root", "x"))) // etcd 3.4 saves its consistent index only with a key
	}
	return s
}

// connect returns a new client of one member. It logs in as the user if authentication is enabled.
func (s *site) connect(user string, node int) *clientv3.Client {
	s.t.Helper()
	config := clientv3.Config{Endpoints: s.Endpoints(node), TLS: s.tls, DialTimeout: timeout, Logger: zap.NewNop()}
	if s.auth {
		config.Username, config.Password = user, password
	}
	c, err := clientv3.New(config)
	must(s.t, err)
	s.t.Cleanup(func() { c.Close() })
	return c
}

// flagsOf returns what QuorumKV gets besides etcd's command line. The ballast file is small, as tests share a disk.
func (s *site) flagsOf(n *cluster.Node) []string {
	return append([]string{"--disk-ballast-bytes=1048576"}, s.flags[n]...)
}

// useQuorumKV replaces the program for the next start.
func (s *site) useQuorumKV() {
	for _, n := range s.Nodes {
		n.Use(s.quorumKV)
		n.Set(s.flagsOf(n)...)
	}
}

func (s *site) useEtcd() {
	for _, n := range s.Nodes {
		n.Use(cluster.Etcd(s.t))
		n.Unset("--disk-ballast-bytes", "--drop-v2-keys")
	}
}

func (s *site) takeOver() {
	s.t.Helper()
	s.useQuorumKV()
	s.StartAll()
}

// put writes a key below /app/ through a member.
func (s *site) put(node int, key string) {
	s.t.Helper()
	must(s.t, errOf(s.connect("app", node).Put(deadline(s.t), "/app/"+key, key)))
}

// expectKeys checks that every running member has exactly these keys below /app/.
func (s *site) expectKeys(want ...string) {
	s.t.Helper()
	slices.Sort(want)
	for i, n := range s.Nodes {
		if !n.Running() {
			continue
		}
		resp, err := s.connect("app", i).Get(deadline(s.t), "/app/", clientv3.WithPrefix(), clientv3.WithKeysOnly())
		must(s.t, err)
		var keys []string
		for _, kv := range resp.Kvs {
			keys = append(keys, string(kv.Key[len("/app/"):]))
		}
		if !slices.Equal(keys, want) {
			s.t.Fatalf("%s has the keys %q, want %q", n.Name, keys, want)
		}
	}
}

// facts are what a takeover must keep, as one member reports it.
type facts struct {
	MemberID uint64
	Members  []string
	// Hash is HashKV at the revision that was asked for.
	Hash            uint32
	CompactRevision int64
	// Access has the users with their roles, and the roles with their permissions.
	Access []string
}

// facts returns the facts of a member, and its current revision.
func (s *site) facts(node int, revision int64) (f facts, current int64) {
	s.t.Helper()
	t, ctx, c := s.t, deadline(s.t), s.connect("root", node)
	resp, err := c.Get(ctx, "any") // linearizable, so the member has caught up
	must(t, err)
	hash, err := c.HashKV(ctx, s.Nodes[node].ClientURL(), revision)
	must(t, err)
	f = facts{MemberID: resp.Header.MemberId, Hash: hash.Hash, CompactRevision: hash.CompactRevision}
	members, err := c.MemberList(ctx)
	must(t, err)
	for _, m := range members.Members {
		f.Members = append(f.Members, fmt.Sprintf("%x %s %v learner=%t", m.ID, m.Name, m.PeerURLs, m.IsLearner))
	}
	slices.Sort(f.Members)
	users, err := c.UserList(ctx)
	must(t, err)
	for _, name := range users.Users {
		user, err := c.UserGet(ctx, name)
		must(t, err)
		f.Access = append(f.Access, fmt.Sprintf("user %s %v", name, user.Roles))
	}
	if s.auth {
		role, err := c.RoleGet(ctx, "app")
		must(t, err)
		for _, p := range role.Perm {
			f.Access = append(f.Access, fmt.Sprintf("role app %v %s %s", p.PermType, p.Key, p.RangeEnd))
		}
	}
	return f, resp.Header.Revision
}

// databaseRevision returns the newest revision in the database file of a stopped etcd.
func databaseRevision(t *testing.T, n *cluster.Node) (revision int64) {
	t.Helper()
	db, err := bbolt.Open(filepath.Join(n.Dir, "member", "snap", "db"), 0, &bbolt.Options{ReadOnly: true})
	must(t, err)
	defer db.Close()
	must(t, db.View(func(tx *bbolt.Tx) error {
		if key, _ := tx.Bucket([]byte("key")).Cursor().Last(); key != nil {
			revision = int64(binary.BigEndian.Uint64(key))
		}
		return nil
	}))
	return revision
}

// fingerprint returns the SHA-256 of every file below a directory. It leaves out etcd's preallocated WAL files, which have no content.
func fingerprint(t *testing.T, dir string) map[string]string {
	t.Helper()
	sums, files := map[string]string{}, os.DirFS(dir)
	must(t, fs.WalkDir(files, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() || filepath.Ext(name) == ".tmp" {
			return err
		}
		file, err := files.Open(name)
		if err != nil {
			return err
		}
		defer file.Close()
		sum := sha256.New()
		_, err = io.Copy(sum, file)
		sums[name] = fmt.Sprintf("%x", sum.Sum(nil))
		return err
	}))
	return sums
}
