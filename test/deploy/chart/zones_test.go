package chart

import (
	"reflect"
	"slices"
	"strings"
	"testing"

	"helm.sh/helm/v4/pkg/chart/common"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
)

// valuesFile parses the text as Helm parses a values file, in which all numbers are floats.
func valuesFile(t *testing.T, text string) values {
	t.Helper()
	v, err := common.ReadValues([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func memberTemplate(t *testing.T, v values) corev1.PodTemplateSpec {
	t.Helper()
	return rendered[*appsv1.StatefulSet](t, render(t, v), "statefulset.yaml")[0].Spec.Template
}

// memberEnv returns an environment variable of the members, or nil.
func memberEnv(t *testing.T, v values, name string) *corev1.EnvVar {
	t.Helper()
	env := memberTemplate(t, v).Spec.Containers[0].Env
	if i := slices.IndexFunc(env, func(e corev1.EnvVar) bool { return e.Name == name }); i >= 0 {
		return &env[i]
	}
	return nil
}

func TestZoneComesFromPodLabel(t *testing.T) {
	want := &corev1.EnvVarSource{FieldRef: &corev1.ObjectFieldSelector{FieldPath: "metadata.labels['" + corev1.LabelTopologyZone + "']"}}
	if got := memberEnv(t, nil, "QUORUMKV_ZONE"); got == nil || !reflect.DeepEqual(got.ValueFrom, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLeaderPriority(t *testing.T) {
	const name = "QUORUMKV_LEADER_PRIORITY"
	if got := memberEnv(t, nil, name); got != nil {
		t.Errorf("by default: %v", got)
	}
	longest := strings.Repeat("z", 63)
	for want, v := range map[string]values{
		"cloud=0,east=100":     valuesFile(t, "leaderPriority: {east: 100, cloud: 0}"),
		"cloud=0":              {"leaderPriority": values{"cloud": int64(0)}}, // as from --set
		"01=3,1=2,no=5,true=4": valuesFile(t, `leaderPriority: {1: 2, "01": 3, true: 4, "no": 5}`),
		"EU_1.rack-2=2":        valuesFile(t, "leaderPriority: {EU_1.rack-2: 2}"),
		longest + "=2":         {"leaderPriority": values{longest: 2}},
	} {
		if got := memberEnv(t, v, name); got == nil || got.Value != want {
			t.Errorf("%v: got %v, want %s", v, got, want)
		}
	}
}

func TestWrongZoneValues(t *testing.T) {
	tooLong := strings.Repeat("z", 64)
	for text, want := range map[string]string{
		"leaderPriority: 2":                    "/leaderPriority",
		"leaderPriority: east=2":               "/leaderPriority",
		"leaderPriority: [east]":               "/leaderPriority",
		"leaderPriority: {east: -1}":           "/leaderPriority/east",
		"leaderPriority: {east: 101}":          "/leaderPriority/east",
		"leaderPriority: {east: 1.5}":          "/leaderPriority/east",
		"leaderPriority: {east: high}":         "/leaderPriority/east",
		"leaderPriority: {east: true}":         "/leaderPriority/east",
		"leaderPriority: {east: null}":         "/leaderPriority/east",
		"leaderPriority: {'east,west': 2}":     `leaderPriority: "east,west" is not a zone name`,
		"leaderPriority: {'us east': 2}":       `leaderPriority: "us east" is not a zone name`,
		"leaderPriority: {east-: 2}":           `leaderPriority: "east-" is not a zone name`,
		"leaderPriority: {'': 2}":              `leaderPriority: "" is not a zone name`,
		"leaderPriority: {" + tooLong + ": 2}": tooLong,
		"requireZones: 'false'":                "/requireZones",
	} {
		if _, err := Render(valuesFile(t, text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want an error with %q", text, err, want)
		}
	}
}

// schedulable applies the scheduler's rule to a pod for the first zone. members has the number of other pods in each eligible zone.
func schedulable(c corev1.TopologySpreadConstraint, members ...int32) bool {
	minimum := slices.Min(members)
	if c.MinDomains != nil && len(members) < int(*c.MinDomains) {
		minimum = 0
	}
	return members[0]+1-minimum <= c.MaxSkew
}

func TestRequireZones(t *testing.T) {
	required := func(pod corev1.PodTemplateSpec) []corev1.TopologySpreadConstraint {
		return slices.DeleteFunc(pod.Spec.TopologySpreadConstraints, func(c corev1.TopologySpreadConstraint) bool {
			return c.TopologyKey != corev1.LabelTopologyZone || c.WhenUnsatisfiable != corev1.DoNotSchedule
		})
	}
	if got := required(memberTemplate(t, nil)); len(got) > 0 {
		t.Errorf("by default: %v", got)
	}
	for _, c := range []struct {
		name     string
		replicas float64
		members  []int32
		want     bool
	}{
		{"a single member in a single zone", 1, []int32{0}, true},
		{"one of three", 3, []int32{0, 1, 1}, true},
		{"two of three", 3, []int32{1, 1, 0}, false},
		{"two of three, with only two zones", 3, []int32{1, 1}, false},
		{"two of four", 4, []int32{1, 1, 1}, false},
		{"two of five", 5, []int32{1, 2, 1}, true},
		{"two of five, while the third zone is down", 5, []int32{1, 2, 0}, true},
		{"three of five", 5, []int32{2, 1, 1}, false},
		{"three of five, with only two zones", 5, []int32{2, 2}, false},
		{"three of seven", 7, []int32{2, 3, 0}, true},
		{"four of seven", 7, []int32{3, 2, 1}, false},
	} {
		pod := memberTemplate(t, values{"requireZones": true, "replicas": c.replicas})
		found := required(pod)
		if len(found) != 1 || !reflect.DeepEqual(found[0].LabelSelector.MatchLabels, pod.Labels) {
			t.Fatalf("%s: want one constraint that selects the members, got %v", c.name, found)
		}
		if got := schedulable(found[0], c.members...); got != c.want {
			t.Errorf("%s: schedulable is %v with %v", c.name, got, found[0])
		}
	}
}
