// Command programs builds the external programs that tests run, and prints their paths. A suite calls it before its tests start, so
// that compiling does not count against a test's timeout or compete with running clusters.
//
//	go run ./internal/programs NAME...
//
// A name is one of the keys of builders, or the commit of an earlier release of QuorumKV.
package main

import (
	"errors"
	"fmt"
	"log"
	"os"
	"path/filepath"
	"regexp"

	"github.com/quorumkv/quorumkv/test/e2e/clientretry"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
	"github.com/quorumkv/quorumkv/test/internal/planted"
)

var builders = map[string]func(cluster.T) string{
	"etcd":           func(t cluster.T) string { return cluster.Etcd(t).Path },
	"etcdctl":        cluster.Etcdctl,
	"etcdutl":        cluster.Etcdutl,
	"etcd3.5":        func(t cluster.T) string { return cluster.OlderEtcd(t, "etcd", "3.5") },
	"etcd3.6":        func(t cluster.T) string { return cluster.OlderEtcd(t, "etcd", "3.6") },
	"etcdutl3.5":     func(t cluster.T) string { return cluster.OlderEtcd(t, "etcdutl", "3.5") },
	"etcdutl3.6":     func(t cluster.T) string { return cluster.OlderEtcd(t, "etcdutl", "3.6") },
	"benchmark":      cluster.EtcdBenchmark,
	"s3server":       cluster.S3Server,
	"clientv3.5":     func(t cluster.T) string { return clientretry.Program(t, "3.5") },
	"clientv3.6":     func(t cluster.T) string { return clientretry.Program(t, "3.6") },
	"clientv3.7":     func(t cluster.T) string { return clientretry.Program(t, "3.7") },
	"application3.5": func(t cluster.T) string { return clientretry.Application(t, "3.5") },
	"application3.6": func(t cluster.T) string { return clientretry.Application(t, "3.6") },
	"application3.7": func(t cluster.T) string { return clientretry.Application(t, "3.7") },
	"kube-apiserver": func(t cluster.T) string { return cluster.Kubernetes(t, "kube-apiserver") },
	"kubectl":        func(t cluster.T) string { return cluster.Kubernetes(t, "kubectl") },
	"kubeadm":        func(t cluster.T) string { return cluster.Kubernetes(t, "kubeadm") },
	"unsynced-wal":   func(cluster.T) string { return serverWithBug("ack-before-fsync") },
	"unsynced-files": func(cluster.T) string { return serverWithBug("copied-files-not-synced", unsyncedConfiguration) },
}

// unsyncedConfiguration is no planted bug, because only a power cut detects it.
var unsyncedConfiguration = planted.Edit{File: "internal/sys/atomicfile/atomicfile.go", Old: "\t\terr = temp.Sync()\n"}

// serverWithBug builds the server with a planted bug and further edits, in the user's cache directory.
func serverWithBug(name string, edits ...planted.Edit) string {
	tree := must(planted.FindTree())
	bug := must(planted.Find(must(tree.Bugs()), name))
	return must(tree.Build(filepath.Join(must(os.UserCacheDir()), "quorumkv-test", name), planted.Server, append(edits, bug.Edits...)))
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

var commit = regexp.MustCompile(`^[0-9a-f]{7,40}$`)

func main() {
	log.SetFlags(0)
	for _, name := range os.Args[1:] {
		if build, ok := builders[name]; ok {
			fmt.Println(build(exitOnError{}))
			continue
		}
		if !commit.MatchString(name) {
			log.Fatalf("programs: %q is neither a known program nor a commit", name)
		}
		switch release, err := cluster.Released(name); {
		case errors.Is(err, cluster.ErrNoHistory):
			log.Printf("programs: skipped, with the upgrade tests that need it: %v", err)
		case err != nil:
			log.Fatal(err)
		default:
			fmt.Println(release.Server.Path)
		}
	}
}

// exitOnError implements the methods of cluster.T that the builders call.
type exitOnError struct{ cluster.T }

func (exitOnError) Helper()                           {}
func (exitOnError) Fatalf(format string, args ...any) { log.Fatalf(format, args...) }
