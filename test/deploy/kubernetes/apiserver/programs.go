package apiserver

import (
	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

// Release is that of k8s.io/kubernetes in programs/go.mod.
const Release = cluster.KubernetesRelease

// Program returns the path of kube-apiserver.
func Program(t cluster.T) string {
	t.Helper()
	return cluster.Kubernetes(t, "kube-apiserver")
}

// Kubectl returns the path of kubectl.
func Kubectl(t cluster.T) string { t.Helper(); return cluster.Kubernetes(t, "kubectl") }

// Kubeadm returns the path of kubeadm.
func Kubeadm(t cluster.T) string { t.Helper(); return cluster.Kubernetes(t, "kubeadm") }
