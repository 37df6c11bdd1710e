package server_test

import (
	"bytes"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"reflect"
	"runtime"
	"runtime/metrics"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	"go.etcd.io/raft/v3"
	"google.golang.org/grpc/encoding"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// processSettings reads the process-wide settings that Go lets a program read back.
func processSettings(t *testing.T) map[string]any {
	gc := []metrics.Sample{{Name: "/gc/gogc:percent"}, {Name: "/gc/gomemlimit:bytes"}}
	metrics.Read(gc)
	var files syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &files); err != nil {
		t.Fatal(err)
	}
	umask := syscall.Umask(0o022)
	syscall.Umask(umask)
	raftConfig := raft.Config{ID: 1, ElectionTick: 2, HeartbeatTick: 1, MaxInflightMsgs: 1, Storage: raft.NewMemoryStorage()}
	must(raft.NewRawNode(&raftConfig))(t) // fills in the global logger
	return map[string]any{
		"GOGC": gc[0].Value.Uint64(), "GOMEMLIMIT": gc[1].Value.Uint64(), "GOMAXPROCS": runtime.GOMAXPROCS(0),
		"mutex profile": runtime.SetMutexProfileFraction(-1), "memory profile": runtime.MemProfileRate,
		"open files": files, "umask": umask, "environment": strings.Join(os.Environ(), "\n"), "directory": must(os.Getwd())(t),
		"slog": identity(slog.Default()), "log": identity(log.Writer()), "raft logger": identity(raftConfig.Logger),
		"default mux": identity(http.DefaultServeMux), "default transport": identity(http.DefaultTransport),
		"gzip": identity(encoding.GetCompressor("gzip")),
	}
}

func identity(pointer any) string { return fmt.Sprintf("%T %p", pointer, pointer) }

// The test runs in a new process, because a member of an earlier test would have made its changes already.
func TestEmbeddedMemberLeavesTheProcessAlone(t *testing.T) {
	const isChild = "TEST_EMBEDDING_PROCESS"
	if os.Getenv(isChild) == "" {
		child := exec.CommandContext(bounded(t), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$")
		child.Env = append(os.Environ(), isChild+"=1")
		if out, err := child.CombinedOutput(); err != nil || !bytes.Contains(out, []byte("--- PASS")) {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	before := processSettings(t)
	cfg := portZero(t, "a")
	cfg.EnablePprof, cfg.ExtensiveMetrics = true, true
	_, c := embed(t, cfg)
	must(c.Put(bounded(t), "k", "v"))(t)
	if diff := cmp.Diff(before, processSettings(t)); diff != "" {
		t.Errorf("-before +after\n%s", diff)
	}

	// Imports could have changed the rest before the test began.
	for _, family := range must(prometheus.DefaultGatherer.Gather())(t) {
		if name := family.GetName(); !strings.HasPrefix(name, "go_") && !strings.HasPrefix(name, "process_") {
			t.Errorf("the default Prometheus registry has %s", name)
		}
	}
	for _, path := range []string{"/", "/debug/pprof/", "/metrics", "/health"} {
		if _, pattern := http.DefaultServeMux.Handler(httptest.NewRequest(http.MethodGet, path, nil)); pattern != "" {
			t.Errorf("http.DefaultServeMux serves %s", path)
		}
	}
	if from := reflect.TypeOf(encoding.GetCodecV2("proto")).Elem().PkgPath(); from != "google.golang.org/grpc/encoding/proto" {
		t.Errorf("gRPC's protobuf codec is from %s", from)
	}
}

// Signal handlers and gRPC's logger cannot be read back, so the imports that would set them are forbidden.
func TestEmbeddingImportsNothingThatChangesTheProcess(t *testing.T) {
	const module = "github.com/quorumkv/quorumkv/"
	forbidden := []string{"os/signal", "flag", "net/http/pprof", "google.golang.org/grpc/grpclog", module + "internal/sys/gctuner"}
	testkit.DependOnTree(t, "..")
	list := exec.Command("go", "list", "-deps", "-f", `{{.ImportPath}} {{join .Imports " "}}`, ".", "./...")
	checked := 0
	for line := range strings.Lines(string(must(list.Output())(t))) {
		words := strings.Fields(line)
		if !strings.HasPrefix(words[0], module) {
			continue
		}
		checked++
		for _, imported := range words[1:] {
			if slices.Contains(forbidden, imported) {
				t.Errorf("%s imports %s", words[0], imported)
			}
		}
	}
	if checked < 20 {
		t.Errorf("only %d packages were checked", checked)
	}
}
