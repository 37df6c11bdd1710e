package chart

import (
	"maps"
	"os"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
)

// TestRestoredClaimHasMemberLabels: the StatefulSet labels only the claims that it creates. Without the labels, deleting the release's
// claims by selector would leave the restored member's data behind.
func TestRestoredClaimHasMemberLabels(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/kubernetes-volumes/restore.yaml")
	if err != nil {
		t.Fatal(err)
	}
	claim := rendered[*corev1.PersistentVolumeClaim](t, Rendered{"restore.yaml": string(text)}, "restore.yaml")[0]
	want := rendered[*appsv1.StatefulSet](t, render(t, nil), "statefulset.yaml")[0].Spec.Selector.MatchLabels
	if !maps.Equal(claim.Labels, want) {
		t.Errorf("the restored claim has the labels %v, want %v", claim.Labels, want)
	}
}

// TestRestoreSecretsAreOptional: an unencrypted snapshot in the backup volume is restored without any Secret.
func TestRestoreSecretsAreOptional(t *testing.T) {
	text, err := os.ReadFile("../../../deploy/kubernetes/restore/restore.yaml")
	if err != nil {
		t.Fatal(err)
	}
	pod := rendered[*batchv1.Job](t, Rendered{"restore.yaml": string(text)}, "restore.yaml")[0].Spec.Template.Spec
	optional := map[string]bool{}
	for _, e := range pod.Containers[0].EnvFrom {
		optional[e.SecretRef.Name] = e.SecretRef.Optional != nil && *e.SecretRef.Optional
	}
	for _, v := range pod.Volumes {
		if v.Secret != nil {
			optional[v.Secret.SecretName] = v.Secret.Optional != nil && *v.Secret.Optional
		}
	}
	if want := map[string]bool{"quorumkv-restore-env": true, "quorumkv-restore-files": true}; !maps.Equal(optional, want) {
		t.Errorf("the Secrets and whether they are optional: %v, want %v", optional, want)
	}
}
