package chart

import (
	"reflect"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/fake"
	"k8s.io/client-go/kubernetes/scheme"
)

type values = map[string]any

// fakeCluster has the objects that templates find with lookup.
type fakeCluster []runtime.Object

func (c fakeCluster) GetClientFor(apiVersion, kind string) (dynamic.NamespaceableResourceInterface, bool, error) {
	resource, _ := meta.UnsafeGuessKindToResource(schema.FromAPIVersionAndKind(apiVersion, kind))
	return fake.NewSimpleDynamicClient(scheme.Scheme, c...).Resource(resource), true, nil
}

// rendered returns the objects of one type in a template.
func rendered[T runtime.Object](t *testing.T, r Rendered, template string) (found []T) {
	t.Helper()
	all, err := objects(r[template])
	if err != nil {
		t.Fatalf("%s: %v", template, err)
	}
	for _, o := range all {
		if typed, ok := o.(T); ok {
			found = append(found, typed)
		}
	}
	if len(found) == 0 {
		t.Fatalf("%s has no %T", template, *new(T))
	}
	return found
}

func backupClaim(t *testing.T, r Rendered) *corev1.PersistentVolumeClaim {
	t.Helper()
	return rendered[*corev1.PersistentVolumeClaim](t, r, "backupvolume.yaml")[0]
}

func bindJob(t *testing.T, r Rendered) *batchv1.Job {
	t.Helper()
	return rendered[*batchv1.Job](t, r, "bind.yaml")[0]
}

// pods returns every pod template of a release, by the name of its owner.
func pods(t *testing.T, r Rendered) map[string]corev1.PodSpec {
	t.Helper()
	set, job := rendered[*appsv1.StatefulSet](t, r, "statefulset.yaml")[0], bindJob(t, r)
	all := map[string]corev1.PodSpec{set.Name: set.Spec.Template.Spec, job.Name: job.Spec.Template.Spec}
	for _, c := range rendered[*batchv1.CronJob](t, r, "backup.yaml") {
		all[c.Name] = c.Spec.JobTemplate.Spec.Template.Spec
	}
	return all
}

func TestBackupsOutliveTheRelease(t *testing.T) {
	if got := backupClaim(t, render(t, nil)).Annotations["helm.sh/resource-policy"]; got != "keep" {
		t.Errorf("the resource policy of the backup volume is %q", got)
	}
}

// TestBackupVolumeIsBoundAtOnce: `helm install --wait` needs a pod that uses the claim before the first scheduled backup.
func TestBackupVolumeIsBoundAtOnce(t *testing.T) {
	r := render(t, nil)
	job := bindJob(t, r)
	if got, want := job.Spec.Template.Spec.Volumes[0].PersistentVolumeClaim.ClaimName, backupClaim(t, r).Name; got != want {
		t.Errorf("the job uses the claim %s, want %s", got, want)
	}
	if len(job.Annotations) > 0 {
		t.Errorf("the job must not be a hook, which Helm runs only after it has waited: %v", job.Annotations)
	}
	if other := bindJob(t, render(t, values{"image": "quorumkv:2"})); other.Name == job.Name {
		t.Errorf("a new image changes the immutable job %s", job.Name)
	}
	if text := render(t, values{"backup": values{"schedules": nil}})["bind.yaml"]; text != "" {
		t.Errorf("without backups there is a job:\n%s", text)
	}
}

func TestValuesReachAllPods(t *testing.T) {
	custom := values{
		"nodeSelector": values{"disk": "ssd"}, "tolerations": []any{values{"key": "storage", "operator": "Exists"}},
		"imagePullSecrets": []any{values{"name": "registry"}}, "omitUserIDs": true,
	}
	for name, p := range pods(t, render(t, custom)) {
		if p.NodeSelector["disk"] != "ssd" || len(p.Tolerations) != 1 ||
			!reflect.DeepEqual(p.ImagePullSecrets, []corev1.LocalObjectReference{{Name: "registry"}}) {
			t.Errorf("%s: nodeSelector %v, tolerations %v, imagePullSecrets %v", name, p.NodeSelector, p.Tolerations, p.ImagePullSecrets)
		}
		if s := p.SecurityContext; s.RunAsUser != nil || s.RunAsGroup != nil || s.FSGroup != nil || !*s.RunAsNonRoot {
			t.Errorf("%s with omitUserIDs: %v", name, s)
		}
	}
	for name, p := range pods(t, render(t, nil)) {
		if s := p.SecurityContext; s.RunAsUser == nil || s.RunAsGroup == nil || s.FSGroup == nil {
			t.Errorf("%s by default: %v", name, s)
		}
	}
	custom["backup"] = values{"nodeSelector": values{}}
	for name, p := range pods(t, render(t, custom)) {
		if (len(p.NodeSelector) > 0) != (name == release) {
			t.Errorf("%s with an empty backup.nodeSelector: %v", name, p.NodeSelector)
		}
	}
}

func TestBackupStorageClass(t *testing.T) {
	existing := func(class *string) fakeCluster {
		return fakeCluster{&corev1.PersistentVolumeClaim{
			ObjectMeta: metav1.ObjectMeta{Name: release + "-backups", Namespace: "default"},
			Spec:       corev1.PersistentVolumeClaimSpec{StorageClassName: class},
		}}
	}
	for _, c := range []struct {
		name         string
		cluster      fakeCluster
		backup, want string
	}{
		{"new claim", fakeCluster{}, "", "fast"},
		{"new claim with its own class", fakeCluster{}, "cheap", "cheap"},
		{"existing claim, whose class is immutable", existing(new("standard")), "", "standard"},
		{"existing claim that waits for a class", existing(nil), "", "fast"},
	} {
		r, err := renderFor(c.cluster, values{"clientNamespaces": everySource, "storage": values{"className": "fast"}, "backup": values{"className": c.backup}})
		if err != nil {
			t.Fatalf("%s: %v", c.name, err)
		}
		if got := backupClaim(t, r).Spec.StorageClassName; got == nil || *got != c.want {
			t.Errorf("%s: want the class %s in\n%s", c.name, c.want, r["backupvolume.yaml"])
		}
	}
}

func TestUpgradeKeepsQuorum(t *testing.T) {
	for _, c := range []struct {
		replicas, ready int32
		recent          int32 // ready for less than minReadySeconds
		forced, refused bool
	}{
		{replicas: 3, ready: 3},
		{replicas: 3, ready: 2, refused: true},
		{replicas: 3, ready: 2, forced: true},
		{replicas: 3, ready: 0}, // a wrong image, which the upgrade corrects
		{replicas: 5, ready: 4},
		{replicas: 5, ready: 3, refused: true},
		{replicas: 3, ready: 3, recent: 1},
		{replicas: 3, ready: 3, recent: 2, refused: true},
		{replicas: 3, ready: 3, recent: 3, refused: true},
		{replicas: 3, ready: 3, recent: 3, forced: true},
		{replicas: 5, ready: 5, recent: 2},
		{replicas: 5, ready: 4, recent: 2, refused: true},
		{replicas: 1, ready: 1},
		{replicas: 1, ready: 1, recent: 1}, // every upgrade interrupts a single member
		{replicas: 0, ready: 0},            // scaled down for a restore
	} {
		_, err := renderFor(fakeCluster{&appsv1.StatefulSet{
			ObjectMeta: metav1.ObjectMeta{Name: release, Namespace: "default"},
			Spec:       appsv1.StatefulSetSpec{Replicas: &c.replicas},
			Status:     appsv1.StatefulSetStatus{ReadyReplicas: c.ready, AvailableReplicas: c.ready - c.recent},
		}}, values{"clientNamespaces": everySource, "upgradeWhileDegraded": c.forced})
		if (err != nil) != c.refused || err != nil && !strings.Contains(err.Error(), "would lose quorum") {
			t.Errorf("%+v: %v", c, err)
		}
	}
}
