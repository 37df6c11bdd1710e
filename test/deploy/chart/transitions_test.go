package chart

import (
	"encoding/json"
	"reflect"
	"slices"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	"k8s.io/apimachinery/pkg/util/strategicpatch"
)

func toJSON(t *testing.T, object any) []byte {
	t.Helper()
	data, err := json.Marshal(object)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// upgraded returns what the three-way merge of Helm 3 and kubectl apply makes of a live object, whose manifest changes from old to wanted.
func upgraded[T any](t *testing.T, live, old, wanted *T) *T {
	t.Helper()
	schema, err := strategicpatch.NewPatchMetaFromStruct(live)
	if err != nil {
		t.Fatal(err)
	}
	patch, err := strategicpatch.CreateThreeWayMergePatch(toJSON(t, old), toJSON(t, wanted), toJSON(t, live), schema, true)
	if err != nil {
		t.Fatal(err)
	}
	merged, err := strategicpatch.StrategicMergePatch(toJSON(t, live), patch, live)
	if err != nil {
		t.Fatal(err)
	}
	result := new(T)
	if err := json.Unmarshal(merged, result); err != nil {
		t.Fatal(err)
	}
	return result
}

// TestTransitions: an upgrade from any values to any others gives the same objects as an installation.
func TestTransitions(t *testing.T) {
	releases := map[string]Rendered{}
	for name, text := range map[string]string{
		"default":       "{}",
		"five":          "replicas: 5",
		"zones":         "requireZones: true",
		"five in zones": "{requireZones: true, replicas: 5, leaderPriority: {east: 2}}",
		"mTLS":          "{tlsSecret: certificates, rootPassword: {secret: root, key: password}}",
		"separate TLS":  "{clientTLS: {secret: clients}, peerTLS: {secret: peers}}",
		"bucket":        "backup: {deadlineSeconds: 60, recipients: [age1key], s3: {url: 's3://bucket', caConfigMap: ca, existingSecret: s3}}",
	} {
		releases[name] = render(t, valuesFile(t, text))
	}
	for from, old := range releases {
		for to, wanted := range releases {
			t.Run(from+" to "+to, func(t *testing.T) {
				checkUpgrade(t, memberSet(t, old), memberSet(t, wanted))
				checkUpgrade(t, cronJobs(t, old)[0], cronJobs(t, wanted)[0])
			})
		}
	}
}

// TestUpgradeFromTwoZoneConstraints follows docs/upgrades.md, "From 0.3.1". With requireZones, that chart also had the default constraint.
func TestUpgradeFromTwoZoneConstraints(t *testing.T) {
	wanted := memberSet(t, render(t, values{"requireZones": true}))
	byDefault, required := memberTemplate(t, nil).Spec.TopologySpreadConstraints, wanted.Spec.Template.Spec.TopologySpreadConstraints
	old := wanted.DeepCopy()
	old.Spec.Template.Spec.TopologySpreadConstraints = slices.Concat(byDefault, required[1:])

	live := upgraded(t, old, old, wanted)
	if got := live.Spec.Template.Spec.TopologySpreadConstraints; !reflect.DeepEqual(got, required[:1]) {
		t.Errorf("after the first upgrade: got %s, want only the constraint for nodes", toJSON(t, got))
	}
	if live = upgraded(t, live, wanted, wanted); !reflect.DeepEqual(live, wanted) {
		t.Errorf("after the second upgrade: %s", toJSON(t, live))
	}
}

func checkUpgrade[T any](t *testing.T, old, wanted *T) {
	t.Helper()
	if got := upgraded(t, old, old, wanted); !reflect.DeepEqual(got, wanted) {
		t.Errorf("got  %s\nwant %s", toJSON(t, got), toJSON(t, wanted))
	}
}

func memberSet(t *testing.T, r Rendered) *appsv1.StatefulSet {
	return rendered[*appsv1.StatefulSet](t, r, "statefulset.yaml")[0]
}

func cronJobs(t *testing.T, r Rendered) []*batchv1.CronJob {
	return rendered[*batchv1.CronJob](t, r, "backup.yaml")
}

// TestBackupJobsHaveDeadline: an upgrade does not change existing jobs, so a job with a wrong image must end by itself.
func TestBackupJobsHaveDeadline(t *testing.T) {
	for text, want := range map[string]int64{
		"{}":                                 10800,
		"backup: {deadlineSeconds: null}":    10800,   // as with --reuse-values from an older chart
		"backup: {deadlineSeconds: 2000000}": 2000000, // a template prints this float with an exponent
	} {
		for _, job := range cronJobs(t, render(t, valuesFile(t, text))) {
			if got := job.Spec.JobTemplate.Spec.ActiveDeadlineSeconds; got == nil || *got != want {
				t.Errorf("%s: %s has the deadline %s, want %d", text, job.Name, toJSON(t, got), want)
			}
		}
	}
}
