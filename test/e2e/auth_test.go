package e2e

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
	lockpb "go.etcd.io/etcd/server/v3/etcdserver/api/v3lock/v3lockpb"
	"golang.org/x/sys/unix"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const (
	// usersSecret is a part of every password and of nothing else, so that one search finds all of them.
	usersSecret = "Chrysanthemum-4711"
	// usersValue is written by the application. A search that does not find it in a data directory proves nothing.
	usersValue = "a value that is no secret"
	// auditSuffix follows a member's name in the name of its audit log, which is beside the data directories.
	auditSuffix = ".audit"
)

// TestUsers is the life of a cluster with users: an application works below its prefix while members die and restart and roles
// change. Nothing that the members, a snapshot and a continuous backup leave behind has a password in it.
func TestUsers(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	config := cluster.Config{User: "root", Password: usersSecret, Flags: []string{"--enable-pprof", "--log-level=debug"}}
	if !cluster.Server(t).IsEtcd() {
		config.NodeFlags = func(name string) []string { return []string{"--audit-log=" + name + auditSuffix, "--audit-events=all"} }
	}
	c := cluster.Start(t, config)
	c.AwaitHealthy()
	etcdctl := func(stdin string, args ...string) {
		t.Helper()
		r := runTool(t, cluster.Etcdctl(t), c.Endpoints(), stdin, append([]string{"--user", "root:" + usersSecret}, args...))
		if r.code != 0 {
			t.Fatalf("etcdctl %s: exit code %d\n%s%s", strings.Join(args, " "), r.code, r.stdout, r.stderr)
		}
	}
	connect := func(password string) *clientv3.Client {
		t.Helper()
		client, err := cluster.NewUserClient("app", password, c.Endpoints()...)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { client.Close() })
		return client
	}
	put(t, c, "other/key", "")
	app := connect(usersSecret) // before there are users, as programs are that run already
	var bare []*grpc.ClientConn // to each member, without a name. A clientv3.Client repeats for seconds what is refused
	for _, n := range c.Nodes {
		conn, err := grpc.NewClient(n.ClientAddr, grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		bare = append(bare, conn)
	}
	get := func(ctx context.Context, node int) error {
		_, err := pb.NewKVClient(bare[node]).Range(ctx, &pb.RangeRequest{Key: []byte("app/key")}, grpc.WaitForReady(true))
		return rpctypes.Error(err)
	}

	etcdctl("", "user", "add", "root:"+usersSecret)
	etcdctl("", "user", "grant-role", "root", "root")
	etcdctl("", "role", "add", "app")
	etcdctl("", "role", "grant-permission", "app", "--prefix=true", "readwrite", "app/")
	etcdctl("", "user", "add", "app:"+usersSecret)
	etcdctl("", "user", "grant-role", "app", "app")
	etcdctl("", "auth", "enable")

	work := startWork(ctx, t, app)
	finishBackups := func() {}
	if !c.Program.IsEtcd() {
		finishBackups = startBackups(t, c)
	}
	refusedElsewhere(ctx, t, app)
	if err := get(ctx, 0); !errors.Is(err, rpctypes.ErrUserEmpty) {
		t.Errorf("a client without a name: %v", err)
	}

	login, err := pb.NewAuthClient(bare[0]).Authenticate(ctx, &pb.AuthenticateRequest{Name: "app", Password: usersSecret})
	if err != nil {
		t.Fatal(err)
	}
	withToken := metadata.AppendToOutgoingContext(ctx, rpctypes.TokenFieldNameGRPC, login.Token)
	tokenGives := func(want error, when string) {
		t.Helper()
		for i, n := range c.Nodes {
			if err := get(withToken, i); !errors.Is(err, want) {
				t.Errorf("%s, %s says to a token of %s: %v, want %v", when, n.Name, c.Nodes[0].Name, err, want)
			}
		}
	}
	tokenGives(nil, "after the login")
	etcdctl("", "role", "add", "more")
	etcdctl("", "role", "grant-permission", "more", "read", "other/key")
	etcdctl("", "user", "grant-role", "app", "more")
	tokenGives(nil, "with another role")
	if r, err := app.Get(ctx, "other/key"); err != nil || len(r.Kvs) != 1 {
		t.Errorf("with another role: %v, %v", r, err)
	}
	etcdctl("", "user", "revoke-role", "app", "more")
	tokenGives(nil, "without that role")
	refusedElsewhere(ctx, t, app)

	logs := map[string][]string{}
	restart := func(n *cluster.Node) {
		t.Helper()
		work.goesOn(ctx, t)
		logs[n.Name] = append(logs[n.Name], n.Log(1<<20)...)
		n.Restart()
		work.goesOn(ctx, t)
	}
	if c.Program.IsEtcd() { // whose watches may end with a token, and tokens with the process
		work.stop()
	} else {
		leader := c.Nodes[c.Leader()]
		leader.Kill()
		restart(leader)
		for _, n := range c.Nodes {
			n.Stop()
			restart(n)
		}
		tokenGives(nil, "after all members have restarted")
		work.finish(ctx, t)
	}
	throughGateway(ctx, t, c.Nodes[1])

	etcdctl(usersSecret+"-2\n", "user", "passwd", "app", "--interactive=false")
	tokenGives(rpctypes.ErrInvalidAuthToken, "after a change of the password")
	if _, err := app.Get(ctx, "app/"); !errors.Is(err, rpctypes.ErrAuthFailed) {
		t.Errorf("with the old password: %v", err)
	}
	if _, err := connect(usersSecret+"-2").Get(ctx, "app/"); err != nil {
		t.Errorf("with the new password: %v", err)
	}

	finishBackups()
	etcdctl("", "auth", "disable")
	if err := get(ctx, 0); err != nil {
		t.Errorf("without authentication: %v", err)
	}
	if !c.Program.IsEtcd() {
		for _, n := range c.Nodes {
			leftBehind(t, n, strings.Join(append(logs[n.Name], n.Log(1<<20)...), "\n"), usersSecret, login.Token)
		}
	}
}

// refusedElsewhere tries what the user app may not do.
func refusedElsewhere(ctx context.Context, t *testing.T, app *clientv3.Client) {
	t.Helper()
	_, errGet := app.Get(ctx, "other/key")
	_, errAll := app.Get(ctx, "", clientv3.WithPrefix())
	_, errPut := app.Put(ctx, "app0", "") // the first key behind the prefix
	_, errTxn := app.Txn(ctx).If(clientv3.Compare(clientv3.Version("app/x"), "=", -1)).Then(clientv3.OpDelete("other/key")).Commit()
	_, errLock := lockpb.NewLockClient(app.ActiveConnection()).Lock(ctx, &lockpb.LockRequest{Name: []byte("other/lock")})
	_, errUsers := app.UserList(ctx)
	watch := <-app.Watch(ctx, "other/key")
	for what, err := range map[string]error{
		"get": errGet, "get of all keys": errAll, "put": errPut, "delete in a branch that is not taken": errTxn,
		"lock": rpctypes.Error(errLock), "list of users": errUsers, "watch": watch.Err(),
	} {
		if err == nil || !strings.Contains(err.Error(), rpctypes.ErrPermissionDenied.Error()) { // a watch only has the text
			t.Errorf("%s: %v, want %v", what, err, rpctypes.ErrPermissionDenied)
		}
	}
}

// appWork is what an application does below app/: it writes and watches, and holds a lease and a lock.
type appWork struct {
	client  *clientv3.Client
	watch   clientv3.WatchChan
	session *concurrency.Session
	lock    string         // its key
	seen    map[int64]bool // revisions of the events so far
	last    int64          // the newest of them

	stop    context.CancelFunc
	writer  sync.WaitGroup
	written []int64 // revisions that were acknowledged; the writer's until it has ended
}

func startWork(ctx context.Context, t *testing.T, client *clientv3.Client) *appWork {
	t.Helper()
	session, err := concurrency.NewSession(client, concurrency.WithTTL(20), concurrency.WithContext(ctx))
	if err != nil {
		t.Fatal(err)
	}
	lock, err := lockpb.NewLockClient(client.ActiveConnection()).Lock(ctx, &lockpb.LockRequest{
		Name: []byte("app/lock"), Lease: int64(session.Lease()),
	})
	if err != nil {
		t.Fatal(err)
	}
	w := &appWork{client: client, session: session, lock: string(lock.Key), seen: map[int64]bool{}}
	w.watch = client.Watch(ctx, "app/", clientv3.WithPrefix(), clientv3.WithRev(lock.Header.Revision+1))
	writing, stop := context.WithCancel(ctx)
	w.stop = stop
	t.Cleanup(func() { stop(); w.writer.Wait() })
	w.writer.Go(func() {
		for writing.Err() == nil {
			call, done := context.WithTimeout(writing, 5*time.Second)
			r, err := client.Put(call, "app/key", usersValue)
			done()
			if err == nil {
				w.written = append(w.written, r.Header.Revision)
			}
			for _, refusal := range []error{
				rpctypes.ErrPermissionDenied, rpctypes.ErrUserEmpty, rpctypes.ErrInvalidAuthToken, rpctypes.ErrAuthFailed,
			} {
				if errors.Is(err, refusal) {
					t.Errorf("a write of the application: %v", err)
				}
			}
		}
	})
	return w
}

// goesOn waits until the watch has shown some writes that begin after the call.
func (w *appWork) goesOn(ctx context.Context, t *testing.T) {
	t.Helper()
	r, err := w.client.Get(ctx, "app/key")
	if err != nil {
		t.Fatal(err)
	}
	w.read(ctx, t, r.Header.Revision+10)
}

func (w *appWork) read(ctx context.Context, t *testing.T, until int64) {
	t.Helper()
	for w.last < until {
		select {
		case r, open := <-w.watch:
			if !open || r.Err() != nil {
				t.Fatalf("the watch has ended: %v", r.Err())
			}
			for _, e := range r.Events {
				w.last = e.Kv.ModRevision
				w.seen[w.last] = true
			}
		case <-w.session.Done():
			t.Fatal("the lease has ended")
		case <-ctx.Done():
			t.Fatalf("the watch is at revision %d, not at %d: %v", w.last, until, ctx.Err())
		}
	}
}

// finish ends the work. The watch has missed nothing, and the lock was held all the time.
func (w *appWork) finish(ctx context.Context, t *testing.T) {
	t.Helper()
	w.stop()
	w.writer.Wait()
	w.read(ctx, t, w.written[len(w.written)-1])
	for _, revision := range w.written {
		if !w.seen[revision] {
			t.Errorf("the watch has missed revision %d", revision)
		}
	}
	if r, err := w.client.Get(ctx, w.lock); err != nil || len(r.Kvs) != 1 {
		t.Errorf("the lock: %v, %v", r, err)
	}
	if err := w.session.Close(); err != nil {
		t.Errorf("the end of the lease: %v", err)
	}
	if r, err := w.client.Get(ctx, w.lock); err != nil || len(r.Kvs) != 0 {
		t.Errorf("the lock after the end of its lease: %v, %v", r, err)
	}
}

// throughGateway logs in and writes with JSON.
func throughGateway(ctx context.Context, t *testing.T, n *cluster.Node) {
	t.Helper()
	g := &gatewaySession{t: t, node: n}
	post := func(path, body, token string) (status int, answer map[string]any) {
		t.Helper()
		header := http.Header{}
		if token != "" {
			header.Set("Authorization", token)
		}
		r, err := g.do(ctx, http.MethodPost, path, body, header)
		if err != nil {
			t.Fatal(err)
		}
		defer r.Body.Close()
		if err := json.NewDecoder(r.Body).Decode(&answer); err != nil {
			t.Fatal(err)
		}
		return r.StatusCode, answer
	}
	status, login := post("/v3/auth/authenticate", `{"name":"app","password":"`+usersSecret+`"}`, "")
	token, _ := login["token"].(string)
	if status != http.StatusOK || token == "" {
		t.Fatalf("login: %d, %v", status, login)
	}
	const own, other = `{"key":"YXBwL2pzb24=","value":"eA=="}`, `{"key":"b3RoZXIva2V5","value":"eA=="}` // app/json, other/key
	for _, try := range []struct {
		body, token string
		want        int
	}{
		{own, token, http.StatusOK}, {other, token, http.StatusForbidden}, {own, "", http.StatusBadRequest}, {own, "x", http.StatusUnauthorized},
	} {
		if status, answer := post("/v3/kv/put", try.body, try.token); status != try.want {
			t.Errorf("put of %s with the token %q: %d, want %d: %v", try.body, try.token, status, try.want, answer)
		}
	}
}

// startBackups follows the cluster as root. What it returns ends that, saves a snapshot and searches both for passwords.
func startBackups(t *testing.T, c *cluster.Cluster) (finish func()) {
	t.Helper()
	dir := t.TempDir()
	asRoot := []string{"--endpoints", strings.Join(c.Endpoints(), ","), "--user", "root:" + usersSecret}
	run := cluster.Background(t, quorumctlPath(t), append(asRoot, "backup", "run", "--to", filepath.Join(dir, "backups")))
	run.AwaitLine("is up to date", time.Minute)
	return func() {
		t.Helper()
		if !run.Running() {
			t.Error("the backup has ended by itself")
		}
		if code, output := run.End(unix.SIGTERM); code != 0 {
			t.Errorf("the end of the backup: exit code %d\n%s", code, output)
		}
		snapshot := filepath.Join(t.TempDir(), "snapshot.db")
		if r := runTool(t, quorumctlPath(t), c.Endpoints(), "", append(asRoot[2:], "snapshot", "save", snapshot)); r.code != 0 {
			t.Fatalf("snapshot save: exit code %d\n%s%s", r.code, r.stdout, r.stderr)
		}
		backups := filesIn(t, dir)
		backups["what it says"] = []byte(strings.Join(run.Lines(), "\n"))
		searchSecrets(t, "the continuous backup", backups, usersSecret)
		searchSecrets(t, "the snapshot", filesIn(t, filepath.Dir(snapshot)), usersSecret)
	}
}

// leftBehind searches the log, the files and the pages of a member for secrets.
func leftBehind(t *testing.T, n *cluster.Node, log string, secrets ...string) {
	t.Helper()
	places := filesIn(t, n.Dir)
	places["its log"] = []byte(log)
	for _, path := range []string{
		"/metrics", "/debug/vars", "/debug/pprof/", "/debug/pprof/cmdline", "/debug/pprof/goroutine?debug=2", "/debug/pprof/heap?debug=1",
	} {
		page, err := n.Get(path)
		if err != nil {
			t.Errorf("%s of %s: %v", path, n.Name, err)
		}
		places[path] = []byte(page)
	}
	audit, err := os.ReadFile(n.Dir + auditSuffix)
	if err != nil || !bytes.Contains(audit, []byte("app/key")) || bytes.Contains(audit, []byte(usersValue)) {
		t.Errorf("%s: the audit log lacks a key, or has a value (%v)", n.Name, err)
	}
	places["its audit log"] = audit
	searchSecrets(t, n.Name, places, secrets...)
	if !strings.Contains(log, "ready to serve") || !strings.Contains(log, `"@level":"debug"`) {
		t.Errorf("%s: this is not all of its log", n.Name)
	}
}

// filesIn reads all files below a folder.
func filesIn(t *testing.T, dir string) map[string][]byte {
	t.Helper()
	files := map[string][]byte{}
	err := filepath.WalkDir(dir, func(path string, e fs.DirEntry, err error) error {
		if err != nil || !e.Type().IsRegular() {
			return err
		}
		files[path], err = os.ReadFile(path)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}

// searchSecrets fails if a place has a secret, or if none has the value that is no secret: then the search finds nothing at all.
func searchSecrets(t *testing.T, whose string, places map[string][]byte, secrets ...string) {
	t.Helper()
	values := 0
	for place, content := range places {
		values += bytes.Count(content, []byte(usersValue))
		for _, secret := range secrets {
			if bytes.Contains(content, []byte(secret)) {
				t.Errorf("%s: %s has %q", whose, place, secret)
			}
		}
	}
	if values == 0 {
		t.Errorf("%s: the search does not find what is there", whose)
	}
}
