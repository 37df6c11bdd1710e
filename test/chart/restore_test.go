package chart

import (
	"maps"
	"os"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// TestRestoredClaimHasMemberLabels: the StatefulSet labels only the claims that it creates. Without the labels, deleting the release's
// claims by selector would leave the restored member's data behind.
func TestRestoredClaimHasMemberLabels(t *testing.T) {
	text, err := os.ReadFile("../../deploy/kubernetes/restore/restore.yaml")
	if err != nil {
		t.Fatal(err)
	}
	claim := rendered[*corev1.PersistentVolumeClaim](t, Rendered{"restore.yaml": string(text)}, "restore.yaml")[0]
	want := rendered[*appsv1.StatefulSet](t, render(t, nil), "statefulset.yaml")[0].Spec.Selector.MatchLabels
	if !maps.Equal(claim.Labels, want) {
		t.Errorf("the restored claim has the labels %v, want %v", claim.Labels, want)
	}
}
