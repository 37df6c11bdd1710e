package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
)

// T is the part of testing.TB that the harness uses, so that a command can use it too.
type T interface {
	Helper()
	Logf(format string, args ...any)
	Errorf(format string, args ...any)
	Fatalf(format string, args ...any)
	Failed() bool
	Cleanup(f func())
	TempDir() string
}

// Program is a server under test.
type Program struct {
	Name string // "etcd" or "quorumkv"
	Path string
}

// IsEtcd tells the oracle from the system under test.
func (p Program) IsEtcd() bool { return p.Name == "etcd" }

// Server returns the program that QUORUMKV_TEST_SERVER selects: "quorumkv" (default) or "etcd".
func Server(t T) Program {
	t.Helper()
	switch name := os.Getenv("QUORUMKV_TEST_SERVER"); name {
	case "", "quorumkv":
		return QuorumKV(t)
	case "etcd":
		return Etcd(t)
	default:
		t.Fatalf("QUORUMKV_TEST_SERVER is %q: want quorumkv or etcd", name)
		return Program{}
	}
}

// QuorumKV returns our own server, built beforehand.
func QuorumKV(t T) Program {
	t.Helper()
	return Program{Name: "quorumkv", Path: built(t, "QUORUMKV_BIN", "quorumkv")}
}

// Quorumctl returns the path of our own client, built beforehand.
func Quorumctl(t T) string {
	t.Helper()
	return built(t, "QUORUMCTL_BIN", "quorumctl")
}

// Etcd returns the etcd server of the version in internal/etcd/go.mod, built on first use.
func Etcd(t T) Program {
	t.Helper()
	return Program{Name: "etcd", Path: compiled(t, "ETCD_BIN", "etcd", "go.etcd.io/etcd/server/v3")}
}

// OlderEtcd returns the path of "etcd" or "etcdutl" for a minor version that has a module file in the folder internal/etcd, built on first use.
func OlderEtcd(t T, name, version string) string {
	t.Helper()
	pkg := map[string]string{"etcd": "go.etcd.io/etcd/server/v3", "etcdutl": "go.etcd.io/etcd/etcdutl/v3"}[name]
	return Compiled(t, "internal/etcd", "", name+version, pkg, "-modfile="+version+".mod")
}

// Etcdctl returns the path of etcd's own client, built on first use.
func Etcdctl(t T) string {
	t.Helper()
	return compiled(t, "ETCDCTL_BIN", "etcdctl", "go.etcd.io/etcd/etcdctl/v3")
}

// Etcdutl returns the path of etcd's tool for its files, built on first use.
func Etcdutl(t T) string {
	t.Helper()
	return compiled(t, "ETCDUTL_BIN", "etcdutl", "go.etcd.io/etcd/etcdutl/v3")
}

// EtcdBenchmark returns the path of etcd's benchmark tool, built on first use.
func EtcdBenchmark(t T) string {
	t.Helper()
	return Compiled(t, "internal/benchmark", "ETCD_BENCHMARK_BIN", "benchmark", "go.etcd.io/etcd/v3/tools/benchmark")
}

// S3Server returns the path of the S3 server, built on first use.
func S3Server(t T) string {
	t.Helper()
	return Compiled(t, "internal/s3server", "S3SERVER_BIN", "s3server", ".")
}

// KubernetesRelease is the version of k8s.io/kubernetes in deploy/kubernetes/programs/go.mod.
const KubernetesRelease = "v1.37.3"

// Kubernetes returns the path of a Kubernetes program such as kubectl, built on first use. That takes several minutes.
func Kubernetes(t T, name string) string {
	t.Helper()
	// The programs compare their versions with each other, and get them from the linker.
	const version = "k8s.io/component-base/version."
	variable := strings.ToUpper(strings.ReplaceAll(name, "-", "_")) + "_BIN"
	return Compiled(t, "deploy/kubernetes/programs", variable, name, "k8s.io/kubernetes/cmd/"+name,
		"-ldflags=-s -w -X "+version+"gitVersion="+KubernetesRelease+" -X "+version+"gitMajor=1 -X "+version+"gitMinor=37")
}

// built finds a binary that the repository's Makefile made.
func built(t T, variable, name string) string {
	t.Helper()
	path := os.Getenv(variable)
	if path == "" {
		root, err := moduleRoot()
		if err != nil {
			t.Fatalf("find bin/%s: %v", name, err)
		}
		path = filepath.Join(root, "..", "bin", name)
	}
	path, err := filepath.Abs(path)
	if err == nil {
		_, err = os.Stat(path)
	}
	if err != nil {
		t.Fatalf("find %s: %v (run make build, or set %s)", name, err, variable)
	}
	return path
}

var compileMu sync.Mutex // one go build at a time in this process

// compiled builds a main package of a module in internal/etcd/go.mod.
func compiled(t T, variable, name, pkg string) string {
	t.Helper()
	return Compiled(t, "internal/etcd", variable, name, pkg)
}

// Compiled builds a program of others, unless the variable names one, and returns its path. The module is a folder here whose go.mod
// has the program's own choice of versions. The result stays in the user's cache directory; the go command decides whether it is still
// current.
func Compiled(t T, module, variable, name, pkg string, flags ...string) string {
	t.Helper()
	if path := os.Getenv(variable); path != "" {
		return path
	}
	path, err := compile(module, name, pkg, flags)
	if err != nil {
		t.Fatalf("build %s: %v", name, err)
	}
	return path
}

var compiledPaths = map[string]string{} // under compileMu: name -> path, once per run

func compile(module, name, pkg string, flags []string) (string, error) {
	compileMu.Lock()
	defer compileMu.Unlock()
	if path, ok := compiledPaths[name]; ok {
		return path, nil
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "quorumkv-test")
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return "", err
	}
	root, err := moduleRoot()
	if err != nil {
		return "", err
	}
	// Test binaries of several packages run at once and share the directory.
	lock, err := lockFile(filepath.Join(dir, name+".lock"), unix.LOCK_EX)
	if err != nil {
		return "", err
	}
	defer lock.Close()

	path := filepath.Join(dir, name)
	cmd := exec.Command("go", slices.Concat([]string{"build", "-trimpath", "-o", path}, flags, []string{pkg})...)
	cmd.Dir = filepath.Join(root, module)
	cmd.Env = append(os.Environ(), "CGO_ENABLED=0") // as the Makefile has it, so that each package is compiled once
	if out, err := cmd.CombinedOutput(); err != nil {
		return "", fmt.Errorf("go build %s: %w\n%s", pkg, err, out)
	}
	compiledPaths[name] = path
	return path, nil
}

func lockFile(path string, how int) (*os.File, error) {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), how); err != nil {
		f.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return f, nil
}

// moduleRoot walks up from the working directory to the test module.
func moduleRoot() (string, error) {
	dir, err := os.Getwd()
	if err != nil {
		return "", err
	}
	for {
		text, err := os.ReadFile(filepath.Join(dir, "go.mod"))
		if err == nil && strings.HasPrefix(string(text), "module github.com/quorumkv/quorumkv/test\n") {
			return dir, nil
		}
		parent := filepath.Dir(dir)
		if parent == dir {
			return "", errors.New("not inside the module github.com/quorumkv/quorumkv/test")
		}
		dir = parent
	}
}
