package main

import (
	"bytes"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/fakeserver"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
)

func TestNoCommandIgnoresArguments(t *testing.T) {
	t.Chdir(t.TempDir())
	f := fakeserver.Start(t)
	variadic := []string{"lock", "cert member", "cert show"}
	var visit func(cmd *cobra.Command)
	visit = func(cmd *cobra.Command) {
		for _, child := range cmd.Commands() {
			visit(child)
		}
		words := strings.Fields(cmd.CommandPath())[1:]
		if slices.Contains(variadic, strings.Join(words, " ")) {
			return
		}
		code, stderr := errorsOf([]string{"ETCDCTL_ENDPOINTS=" + f.Address}, append(words, "1", "read", "3", "4", "5")...)
		if sent := f.Take(); code == 0 || len(sent) > 0 {
			t.Errorf("%s: exit code %d after %v\n%s", cmd.CommandPath(), code, sent, stderr)
		}
	}
	visit(newApp(nil, io.Discard, io.Discard, nil).newRoot())
}

// A shell reads the command of each hint, which must then do what the user meant.
func TestHintsOfRefusedArgumentsWork(t *testing.T) {
	f := fakeserver.Start(t)
	environ := []string{"ETCDCTL_ENDPOINTS=" + f.Address}
	for request, args := range map[string][]string{
		`Put key:"a b" value:"$(false) it's\x1b"`: {"put", "a b", "$(false)", "it's\x1b"},
		`Range key:"health"`:                      {"endpoint", "health", f.Address},
	} {
		code, stderr := errorsOf(environ, args...)
		_, hint, _ := strings.Cut(stderr, ": quorumctl ")
		hint, _, _ = strings.Cut(hint, "\n")
		words, err := exec.Command("sh", "-c", `printf '%s\n' `+hint).Output()
		if code == 0 || err != nil || len(f.Take()) > 0 {
			t.Fatalf("%q: exit code %d, %v\n%s", args, code, err, stderr)
		}
		code, stderr = errorsOf(environ, strings.Split(strings.TrimSuffix(string(words), "\n"), "\n")...)
		if sent := f.Take(); code != 0 || !slices.Contains(sent, request) {
			t.Errorf("%s: exit code %d after %q\n%s", hint, code, sent, stderr)
		}
	}
}

func TestMemberListEscapesControlCharacters(t *testing.T) {
	for _, format := range []string{"simple", "table", "fields"} {
		var out bytes.Buffer
		printer, err := output.NewMembers(output.Config{Out: &out, Format: format})
		if err == nil {
			err = printer.MemberList(&clientv3.MemberListResponse{
				Header: fakeserver.Header(), Members: []*pb.Member{{Name: "a\x1b[2J\nb", ClientURLs: []string{"\x1b"}}},
			})
		}
		if err != nil || strings.Contains(out.String(), "\x1b") || !strings.Contains(out.String(), `a\x1b[2J\nb`) {
			t.Errorf("%s: %q, %v", format, out.String(), err)
		}
	}
}
