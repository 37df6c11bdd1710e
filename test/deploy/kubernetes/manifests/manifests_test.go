// Package manifests applies deploy/kubernetes to a real API server.
package manifests

import (
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/test/deploy/kubernetes/apiserver"
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const folder = "../../../../deploy/kubernetes"

// TestApply: the API server takes the manifests without a warning, in namespaces that allow nothing but restricted pods. It refuses a
// misspelt field, so that it would have found one.
func TestApply(t *testing.T) {
	store := cluster.Start(t, cluster.Config{Nodes: 1})
	server := apiserver.Start(t, apiserver.Config{Endpoints: store.Endpoints()})
	kubectl := func(args ...string) cluster.Result {
		t.Helper()
		return cluster.Run(t, apiserver.Kubectl(t), append([]string{"--kubeconfig", server.Kubeconfig}, args...), time.Minute)
	}
	for name, objects := range map[string]int{"": 9, "tls": 9, "restore": 2} {
		path := filepath.Join(folder, name)
		volume := folder + "-volumes/backups.yaml"
		if name == "restore" {
			volume = folder + "-volumes/restore.yaml"
		}
		name = cmp.Or(name, "plain")
		for _, args := range [][]string{
			{"create", "namespace", name},
			{"label", "namespace", name, "pod-security.kubernetes.io/enforce=restricted", "pod-security.kubernetes.io/warn=restricted"},
			{"apply", "--namespace", name, "--validate=strict", "-f", volume, "-f", path},
		} {
			if r := kubectl(args...); r.Code != 0 || r.Stderr != "" {
				t.Fatalf("kubectl %s: exit code %d\n%s%s", strings.Join(args, " "), r.Code, r.Stdout, r.Stderr)
			}
		}
		r := kubectl("get", "--namespace", name, "statefulset,service,cronjob,job,poddisruptionbudget,networkpolicy,pvc", "-o", "name")
		if found := strings.Fields(r.Stdout); len(found) != objects {
			t.Errorf("%s: there are %v; %s", name, found, r.Stderr)
		}
	}

	good, err := os.ReadFile(filepath.Join(folder, "quorumkv.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	misspelt := filepath.Join(t.TempDir(), "misspelt.yaml")
	bad := strings.Replace(string(good), "podManagementPolicy", "podManagmentPolicy", 1)
	if err := os.WriteFile(misspelt, []byte(bad), 0o600); err != nil {
		t.Fatal(err)
	}
	r := kubectl("apply", "--namespace", "plain", "--validate=strict", "-f", misspelt)
	if r.Code == 0 || !strings.Contains(r.Stderr, `unknown field "spec.podManagmentPolicy"`) {
		t.Errorf("a misspelt field: exit code %d\n%s", r.Code, r.Stderr)
	}
}
