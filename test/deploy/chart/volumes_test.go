package chart

import (
	"io/fs"
	"os"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
)

// TestDeletingManifestsKeepsVolumes: `kubectl delete -f` deletes every object in the files, whatever its annotations.
func TestDeletingManifestsKeepsVolumes(t *testing.T) {
	manifests, count := os.DirFS("../../../deploy/kubernetes"), 0
	err := fs.WalkDir(manifests, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		text, err := fs.ReadFile(manifests, path)
		if err != nil {
			return err
		}
		all, err := objects(string(text))
		count += len(all)
		for _, o := range all {
			if claim, ok := o.(*corev1.PersistentVolumeClaim); ok {
				t.Errorf("deleting %s deletes the volume %s", path, claim.Name)
			}
		}
		return err
	})
	if err != nil || count == 0 {
		t.Fatalf("read %d objects: %v", count, err)
	}
}

// TestBackupVolumeSize: many storage classes reject a change of the size, which would fail the upgrade.
func TestBackupVolumeSize(t *testing.T) {
	existing := &corev1.PersistentVolumeClaim{Name: release + "-backups", Namespace: "default"}
	existing.Spec.Resources.Requests = corev1.ResourceList{corev1.ResourceStorage: resource.MustParse("10Gi")}
	for _, c := range []struct {
		cluster    fakeCluster
		size, want string
	}{{nil, "", "30Gi"}, {fakeCluster{existing}, "", "10Gi"}, {fakeCluster{existing}, "50Gi", "50Gi"}} {
		r, err := renderFor(c.cluster, values{"clientNamespaces": everySource, "backup": values{"size": c.size}})
		if err != nil {
			t.Fatal(err)
		}
		if got := backupClaim(t, r).Spec.Resources.Requests.Storage().String(); got != c.want {
			t.Errorf("with %d claims and the size %q: got %s, want %s", len(c.cluster), c.size, got, c.want)
		}
	}
}

func TestKeepLast(t *testing.T) {
	command := hourlyPod(t, render(t, valuesFile(t, "backup: {keepLast: 24}"))).Spec.Containers[0].Command
	if !slices.Contains(command, "--keep-last=24") {
		t.Errorf("the command is %q", command)
	}
}
