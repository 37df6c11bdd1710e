// Package envtest runs controller-runtime's envtest with QuorumKV as its etcd.
package envtest

import (
	"io/fs"
	"os"
	"path/filepath"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/controller-runtime/pkg/envtest"

	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const startTimeout = 2 * time.Minute

// assets returns an environment whose directory of programs has the given links, and QuorumKV as etcd.
func assets(t *testing.T, links map[string]func(cluster.T) string) *envtest.Environment {
	t.Helper()
	dir := t.TempDir()
	links["etcd"] = func(t cluster.T) string { return cluster.QuorumKV(t).Path }
	for name, program := range links {
		if err := os.Symlink(program(t), filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	// These variables would select other programs, or the developer's own cluster.
	for _, variable := range []string{"TEST_ASSET_ETCD", "TEST_ASSET_KUBE_APISERVER", "TEST_ASSET_KUBECTL"} {
		t.Setenv(variable, "")
		os.Unsetenv(variable)
	}
	t.Setenv("KUBEBUILDER_ASSETS", dir)
	return &envtest.Environment{BinaryAssetsDirectory: dir, UseExistingCluster: new(false), ControlPlaneStartTimeout: startTimeout}
}

// TestEtcdAlone starts only envtest's etcd, so it does not need Kubernetes' programs. envtest finds --unsafe-no-fsync in the help and passes
// it, and the member therefore creates no ballast file.
func TestEtcdAlone(t *testing.T) {
	dir := assets(t, map[string]func(cluster.T) string{}).BinaryAssetsDirectory
	etcd := &envtest.Etcd{Path: filepath.Join(dir, "etcd"), DataDir: t.TempDir(), StartTimeout: startTimeout, Err: t.Output()}
	if err := etcd.Start(); err != nil {
		t.Fatal(err)
	}
	if err := etcd.Stop(); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(etcd.DataDir, "member", "quorumkv", "identity")); err != nil {
		t.Errorf("the directory does not have the layout below member/: %v", err)
	}
	err := filepath.WalkDir(etcd.DataDir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == "ballast" {
			t.Errorf("there is a ballast file: %s", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// TestControlPlane does what the tests of a controller do: it starts the environment, and creates, watches, updates and deletes an object.
func TestControlPlane(t *testing.T) {
	environment := assets(t, map[string]func(cluster.T) string{"kube-apiserver": apiserver.Program, "kubectl": apiserver.Kubectl})
	config, err := environment.Start()
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := environment.Stop(); err != nil {
			t.Error(err)
		}
	}()
	ctx, maps := t.Context(), kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps("default")
	created, err := maps.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "fruit"}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	watcher, err := maps.Watch(ctx, metav1.ListOptions{
		ResourceVersion: created.ResourceVersion, FieldSelector: "metadata.name=fruit", TimeoutSeconds: new(int64(60)),
	})
	if err != nil {
		t.Fatal(err)
	}
	defer watcher.Stop()

	created.Data = map[string]string{"kind": "apple"}
	if _, err := maps.Update(ctx, created, metav1.UpdateOptions{}); err != nil {
		t.Fatal(err)
	}
	created.Data["kind"] = "pear"
	if _, err := maps.Update(ctx, created, metav1.UpdateOptions{}); !apierrors.IsConflict(err) {
		t.Errorf("an update of a stale version: got %v, want a conflict", err)
	}
	if err := maps.Delete(ctx, "fruit", metav1.DeleteOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, want := range []watch.EventType{watch.Modified, watch.Deleted} {
		event := <-watcher.ResultChan()
		if object, ok := event.Object.(*corev1.ConfigMap); !ok || event.Type != want || object.Data["kind"] != "apple" {
			t.Fatalf("got %v, want %s with the kind apple", event, want)
		}
	}
}
