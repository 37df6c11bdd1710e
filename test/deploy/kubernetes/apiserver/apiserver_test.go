package apiserver

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// TestStart uses an API server as others do: with client-go, and with kubectl.
func TestStart(t *testing.T) {
	c := cluster.Start(t, cluster.Config{})
	server := Start(t, Config{Endpoints: c.Endpoints()})
	clients, err := kubernetes.NewForConfig(server.Client())
	if err != nil {
		t.Fatal(err)
	}
	made, err := clients.CoreV1().ConfigMaps("default").Create(t.Context(),
		&corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "greeting"}, Data: map[string]string{"say": "hello"}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	got := cluster.Run(t, Kubectl(t), []string{"--kubeconfig", server.Kubeconfig, "get", "configmap", "greeting", "-o",
		"jsonpath={.metadata.resourceVersion} {.data.say}"}, time.Minute)
	if want := made.ResourceVersion + " hello"; got.Code != 0 || got.Stdout != want {
		t.Errorf("kubectl printed %q, want %q; %s", got.Stdout, want, strings.TrimSpace(got.Stderr))
	}
}
