package main

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/sim/sample"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// sampleOfThree is a member of three, whose state lags behind its log.
var sampleOfThree = sample.Config{Members: 3, Flushed: 40, Tail: 20, Commit: 46}

// leaveMember makes the data directory of a member that was killed, after some changes of members.
func leaveMember(t *testing.T, dir string, cfg sample.Config, changes ...*apply.Change) {
	t.Helper()
	o, err := env.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	err = sample.Make(o.Env().FS, cfg)
	if err == nil && len(changes) > 0 {
		err = sample.ChangeMembers(o.Env().FS, true, changes...)
	}
	if err := errors.Join(err, o.Close()); err != nil {
		t.Fatal(err)
	}
}

// refuse records in a data directory that a peer refused it.
func refuse(t *testing.T, dir string) {
	t.Helper()
	o, err := env.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(refusedfile.Record(o.Env().FS, "member 2: it was wiped or replaced"), o.Close()); err != nil {
		t.Fatal(err)
	}
}

// leaveEtcds makes the snapshot file of an etcd with three keys and a lease, perhaps with authentication on, or with damage.
func leaveEtcds(t *testing.T, name string, auth, rotten bool) {
	t.Helper()
	s := fakesnapshot.New()
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: []byte("1"), CreateRevision: 2, ModRevision: 2, Version: 1})
	s.Put(&mvccpb.KeyValue{Key: []byte("a"), Value: []byte("2"), CreateRevision: 2, ModRevision: 3, Version: 2})
	s.Put(&mvccpb.KeyValue{Key: []byte("b"), Value: []byte("3"), CreateRevision: 4, ModRevision: 4, Version: 1})
	s.Put(&mvccpb.KeyValue{Key: []byte("c"), Value: make([]byte, 30_000), CreateRevision: 5, ModRevision: 5, Version: 1, Lease: 7})
	s.Lease(7, 600)
	if auth {
		s["auth"]["authEnabled"] = []byte{1}
		s["authUsers"]["root"] = mustMarshal(t, &authpb.User{Name: []byte("root"), Password: []byte("$2a$"), Roles: []string{"root"}})
		s["authRoles"]["root"] = mustMarshal(t, &authpb.Role{Name: []byte("root")})
	}
	if rotten {
		s.Rot()
	}
	if err := s.Write(name); err != nil {
		t.Fatal(err)
	}
}

// makeMember is the commands member and hold of scripts.
func makeMember(t *testing.T, d *datadriven.TestData, root string) {
	t.Helper()
	name, cfg := "", sampleOfThree
	var changes []*apply.Change
	for _, arg := range d.CmdArgs {
		switch arg.Key {
		case "name":
			name = filepath.Join(root, arg.Vals[0])
		case "members":
			var err error
			if cfg.Members, err = strconv.Atoi(arg.Vals[0]); err != nil {
				t.Fatal(err)
			}
		case "learner":
			changes = append(changes, &apply.Change{Kind: apply.DemoteMember, Member: sample.MemberID})
		case "removed":
			changes = append(changes, &apply.Change{Kind: apply.RemoveMember, Member: sample.MemberID})
		}
	}
	if d.Cmd == "member" {
		if d.HasArg("nested") {
			writeMarkers(t, name)
			name = filepath.Join(name, datadir.Member)
		}
		leaveMember(t, name, cfg, changes...)
		if d.HasArg("refused") {
			refuse(t, name)
		}
		return
	}
	o, err := env.NewOS(name)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { o.Close() })
}

func writeMarkers(t *testing.T, dir string) {
	t.Helper()
	o, err := env.NewOS(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(datadir.WriteMarkers(o.Env().FS), o.Close()); err != nil {
		t.Fatal(err)
	}
}

// writeFiles is the command write of scripts.
func writeFiles(t *testing.T, d *datadriven.TestData, root string) {
	t.Helper()
	for line := range strings.Lines(d.Input) {
		name, text, _ := strings.Cut(line, " ")
		name = filepath.Join(root, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o700), os.WriteFile(name, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}

// listFiles is the command list of scripts.
func listFiles(t *testing.T, dir string) string {
	t.Helper()
	var list strings.Builder
	err := fs.WalkDir(os.DirFS(dir), ".", func(name string, d fs.DirEntry, err error) error {
		deepest := strings.Count(name, "/") == 2
		if err == nil && (deepest || !d.IsDir()) {
			list.WriteString(name + "\n")
		}
		if err == nil && deepest && d.IsDir() {
			return fs.SkipDir
		}
		return err
	})
	if errors.Is(err, fs.ErrNotExist) {
		return "does not exist\n"
	}
	if err != nil {
		t.Fatal(err)
	}
	return list.String()
}

// damageFiles is the command damage of scripts.
func damageFiles(t *testing.T, d *datadriven.TestData, root string) {
	t.Helper()
	for line := range strings.Lines(d.Input) {
		words := strings.Fields(line)
		name := filepath.Join(root, words[1])
		if words[0] == "remove" {
			if err := os.RemoveAll(name); err != nil {
				t.Fatal(err)
			}
			continue
		}
		offset, err := strconv.ParseInt(words[2], 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		if err := damageFile(words[0], name, offset); err != nil {
			t.Fatalf("%s: %s: %v", d.Pos, strings.TrimSpace(line), err)
		}
	}
}

func damageFile(how, name string, offset int64) error {
	if how == "cut" {
		return os.Truncate(name, offset)
	}
	f, err := os.OpenFile(name, os.O_RDWR, 0)
	if err != nil {
		return err
	}
	size := map[string]int{"flip": 1, "zero": 512}[how]
	if size == 0 {
		return errors.New("it is neither flip, zero, cut nor remove")
	}
	b := make([]byte, size)
	if _, err = f.ReadAt(b, offset); err == nil || errors.Is(err, io.EOF) {
		if how == "flip" {
			b[0] ^= 1
		} else {
			clear(b)
		}
		_, err = f.WriteAt(b, offset)
	}
	return errors.Join(err, f.Close())
}

// TestCheckSurvivesRottenPages damages the first bytes of every page of a state file in turn: bbolt dies of some of them, the
// check of none, and it calls nothing sound that a server would read.
func TestCheckSurvivesRottenPages(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "n1")
	leaveMember(t, dir, sample.Config{Members: 3, Flushed: 600})
	file := filepath.Join(dir, "state", "0000000000000001", "db")
	sound, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	page, found := os.Getpagesize(), 0
	for at := 0; at+page <= len(sound); at += page {
		rotten := slices.Clone(sound)
		clear(rotten[at : at+512])
		if err := os.WriteFile(file, rotten, 0o600); err != nil {
			t.Fatal(err)
		}
		var stdout, stderr strings.Builder
		code := newApp(nil, &stdout, &stderr, nil).run([]string{"check", "files", dir})
		switch {
		case code == 1 && strings.Contains(stdout.String(), "REPAIRS: state/"):
			found++
		case code != 0:
			t.Fatalf("page %d zeroed: exit code %d\n%s%s", at/page, code, stdout.String(), stderr.String())
		}
	}
	// Pages that nothing refers to are no loss, nor is one of the two meta pages.
	if found < 10 {
		t.Errorf("only %d of %d pages are missed", found, len(sound)/page)
	}
	t.Logf("%d of %d pages are missed", found, len(sound)/page)
}

func mustMarshal(t *testing.T, m proto.Message) []byte {
	t.Helper()
	b, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return b
}
