package server

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/audit"
)

// TestCallsAreRecorded: the audit log says who did what, whichever way the call came, and knows no password.
func TestCallsAreRecorded(t *testing.T) {
	file := filepath.Join(t.TempDir(), "audit.log")
	log, err := audit.Open(file, audit.Writes)
	if err != nil {
		t.Fatal(err)
	}
	_, e := serveUsers(t, func(c *edgeConfig) { c.audit = log })
	ctx, ann := testContext(t), e.as(t, "ann")
	if _, err := ann.Put(ctx, "/ann/x", "a value"); err != nil {
		t.Fatal(err)
	}
	if _, err := ann.Put(ctx, "/bob/x", "a value"); err == nil {
		t.Error("ann wrote what is bob's")
	}
	var login struct{ Token string }
	if err := json.Unmarshal([]byte(postAs(t, e, "/v3/auth/authenticate", "", `{"name":"ann","password":"ann"}`)), &login); err != nil {
		t.Fatal(err)
	}
	postAs(t, e, "/v3/kv/deleterange", login.Token, `{"key":"L2Fubi94"}`)
	log.Close()

	b, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for _, want := range [][]string{
		{`"UserAdd"`, `"ann"`}, {`"AuthEnable"`}, {`"Put"`, `"ann"`, `/ann/x`}, {`"Put"`, `"ann"`, `/bob/x`, "permission denied"},
		{`"DeleteRange"`, `"ann"`, `/ann/x`, "127.0.0.1"},
	} {
		if !hasLine(string(b), want) {
			t.Errorf("no line has %q:\n%s", want, b)
		}
	}
	if strings.Contains(string(b), "a value") || strings.Contains(string(b), login.Token) {
		t.Errorf("a value or a token is in it:\n%s", b)
	}
}

// Every entry point records its denials at every level, with the user and the keys.
func TestDenialsAreRecorded(t *testing.T) {
	for _, events := range []audit.Events{audit.Changes, audit.All} {
		t.Run(string(events), func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "audit.log")
			log, err := audit.Open(file, events)
			testkit.Must(t, err)
			_, e := serveUsers(t, func(c *edgeConfig) { c.audit, c.EnableUI, c.CORS = log, true, []string{"http://allowed"} })
			want := append(denyStreams(t, e), denyHTTPRequests(t, e)...)
			log.Close()

			text, err := os.ReadFile(file)
			testkit.Must(t, err)
			for _, parts := range want {
				if !hasLine(string(text), parts) {
					t.Errorf("no line has %q:\n%s", parts, text)
				}
			}
			if recorded := hasLine(string(text), []string{"Watch", "/ann/kept", `result":"ok`}); recorded != (events == audit.All) {
				t.Errorf("the permitted watch is recorded: %t\n%s", recorded, text)
			}
		})
	}
}

func deniedToAnn(parts ...string) []string {
	return append(parts, `caller":"ann`, "127.0.0.1", "permission denied")
}

// denyStreams returns the parts of the lines that it expects in the audit log.
func denyStreams(t *testing.T, e *edge) [][]string {
	ctx, ann := testContext(t), e.as(t, "ann").ActiveConnection()
	watches, err := pb.NewWatchClient(ann).Watch(ctx)
	testkit.Must(t, err)
	for _, key := range []string{"/ann/kept", "/all/revoked", "/bob/denied"} {
		create := &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{Key: []byte(key)}}
		testkit.Must(t, watches.Send(&pb.WatchRequest{RequestUnion: create}))
		testkit.Must(t, errorOf(watches.Recv()))
	}
	testkit.Must(t, errorOf(e.as(t, "root").RoleRevokePermission(ctx, "writer", "/all/", "/all0")))
	testkit.Must(t, errorOf(watches.Recv()))

	pieces, err := pb.NewKVClient(ann).RangeStream(ctx, &pb.RangeRequest{Key: []byte("/bob/range")})
	testkit.Must(t, err)
	if _, err := pieces.Recv(); err == nil {
		t.Error("ann has read a key of bob")
	}
	return [][]string{deniedToAnn("Watch", "/bob/denied"), deniedToAnn("Watch", "/all/revoked"), deniedToAnn("RangeStream", "/bob/range")}
}

// denyHTTPRequests is like denyStreams.
func denyHTTPRequests(t *testing.T, e *edge) (want [][]string) {
	var login struct{ Token string }
	testkit.Must(t, json.Unmarshal([]byte(postAs(t, e, "/v3/auth/authenticate", "", `{"name":"ann","password":"ann"}`)), &login))
	send := func(path, token, origin string) {
		r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+e.addr+path, strings.NewReader("{}"))
		testkit.Must(t, err)
		r.Header.Set("Authorization", token)
		r.Header.Set("Origin", origin)
		resp, err := http.DefaultClient.Do(r)
		testkit.Must(t, err)
		resp.Body.Close()
	}
	for path, origin := range map[string]string{
		"/debug/vars": "", "/ui/watches": "", "/ui/drill": "", "/ui/put": "", "/ui/keys": "http://other", "/v3/kv/put": "http://other",
	} {
		send(path, login.Token, origin)
		want = append(want, deniedToAnn(path))
	}
	send("/ui/stream", "", "")
	return append(want, []string{"/ui/stream", "user name is empty"})
}

func hasLine(text string, parts []string) bool {
	for line := range strings.Lines(text) {
		all := true
		for _, p := range parts {
			all = all && strings.Contains(line, strings.Trim(p, `"`))
		}
		if all {
			return true
		}
	}
	return false
}

// postAs sends a request to the JSON gateway, with a token if there is one, and returns the answer.
func postAs(t *testing.T, e *edge, path, token, body string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(testContext(t), http.MethodPost, "http://"+e.addr+path, strings.NewReader(body))
	if err != nil {
		t.Fatal(err)
	}
	r.Header.Set("Authorization", token)
	resp, err := http.DefaultClient.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	var text strings.Builder
	if _, err := io.Copy(&text, resp.Body); err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s, %v\n%s", path, resp.Status, err, text.String())
	}
	return text.String()
}
