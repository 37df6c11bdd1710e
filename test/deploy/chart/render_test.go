package chart

import (
	"flag"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/kubernetes/scheme"
)

var update = flag.Bool("update", false, "write deploy/kubernetes anew")

func render(t *testing.T, values map[string]any) Rendered {
	t.Helper()
	r, err := Render(values)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// TestManifests: deploy/kubernetes has what the chart makes by default, and its folder tls the same with a secret.
func TestManifests(t *testing.T) {
	files := map[string]string{"../../../deploy/kubernetes-volumes/backups.yaml": render(t, nil).BackupVolume()}
	for dir, values := range map[string]map[string]any{"": nil, "tls": {"tlsSecret": "quorumkv-tls"}} {
		for name, want := range render(t, values).Manifests() {
			files[filepath.Join("../../../deploy/kubernetes", dir, name)] = want
		}
	}
	for path, want := range files {
		if *update {
			if err := os.WriteFile(path, []byte(want), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		got, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if string(got) != want {
			t.Errorf("%s is not what the chart makes: change the chart, and run `make manifests`", path)
		}
	}
}

// objects reads a manifest as Kubernetes does, and refuses fields that its types do not have.
func objects(manifest string) (all []runtime.Object, err error) {
	decoder := serializer.NewCodecFactory(scheme.Scheme, serializer.EnableStrict).UniversalDeserializer()
	documents := yaml.NewDocumentDecoder(io.NopCloser(strings.NewReader(manifest)))
	for {
		document := make([]byte, 1<<20)
		n, err := documents.Read(document)
		if err == io.EOF {
			return all, nil
		}
		if err != nil {
			return nil, err
		}
		o, _, err := decoder.Decode(document[:n], nil, nil)
		if err != nil {
			return nil, err
		}
		all = append(all, o)
	}
}

// TestObjects: all that the chart makes, with any values, are objects of Kubernetes.
func TestObjects(t *testing.T) {
	everything := map[string]any{
		"image": "registry.example/quorumkv:1", "replicas": 5, "tlsSecret": "certificates", "args": []any{"--auto-compaction-retention=24"},
		"storage":      map[string]any{"size": "50Gi", "className": "local"},
		"nodeSelector": map[string]any{"disk": "ssd"}, "tolerations": []any{map[string]any{"key": "storage", "operator": "Exists"}},
	}
	for _, c := range []struct {
		name   string
		values map[string]any
		kinds  string
	}{
		{"by default", nil, "Service Service StatefulSet PodDisruptionBudget NetworkPolicy PersistentVolumeClaim CronJob CronJob CronJob"},
		{"with everything", everything, "Service Service StatefulSet PodDisruptionBudget NetworkPolicy PersistentVolumeClaim CronJob CronJob CronJob"},
		{"without backups", map[string]any{"backup": map[string]any{"schedules": nil}}, "Service Service StatefulSet PodDisruptionBudget NetworkPolicy"},
	} {
		r := render(t, c.values)
		manifests := r.Manifests()
		found, err := objects(manifests["quorumkv.yaml"])
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
		}
		if c.values["backup"] == nil {
			backup, err := objects(r.BackupVolume() + "---\n" + manifests["backup.yaml"])
			if err != nil {
				t.Errorf("%s: %v", c.name, err)
			}
			found = append(found, backup...)
		}
		var kinds []string
		for _, o := range found {
			kinds = append(kinds, o.GetObjectKind().GroupVersionKind().Kind)
		}
		if got := strings.Join(kinds, " "); got != c.kinds {
			t.Errorf("%s: %s, want %s", c.name, got, c.kinds)
		}
	}
}

// TestMistakesAreFound: what the tests above rely on.
func TestMistakesAreFound(t *testing.T) {
	good := render(t, nil).Manifests()["quorumkv.yaml"]
	for right, wrong := range map[string]string{
		"fsGroup: 65532":           "fsgroup: 65532",
		"  podManagementPolicy:":   "  podManagmentPolicy:",
		"  maxUnavailable: 1":      "  maxUnavailable: [1]",
		"readOnlyRootFilesystem: ": "runAsNonRoot: true\n            fsGroup: ", // a field of pods, at a container
	} {
		bad := strings.Replace(good, right, wrong, 1)
		if bad == good {
			t.Fatalf("there is no %q", right)
		}
		if _, err := objects(bad); err == nil {
			t.Errorf("%q passes", wrong)
		}
	}
}

// TestWrongValues: the schema names the value.
func TestWrongValues(t *testing.T) {
	for name, value := range map[string]any{
		"replicas": 0, "image": "", "replica": 3, "storage": map[string]any{"size": "10 GB"}, "args": []any{"auto-compaction-retention=24"},
		"tlsSecret": true,
	} {
		if _, err := Render(map[string]any{name: value}); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v: %v", name, value, err)
		}
	}
}

// TestNotes: what Helm prints after an installation is for these values.
func TestNotes(t *testing.T) {
	one := render(t, map[string]any{"replicas": 1, "tlsSecret": "certificates"})["NOTES.txt"]
	three := render(t, nil)["NOTES.txt"]
	for text, parts := range map[string][]string{
		one:   {"1 QuorumKV member is starting.", "https://quorumkv.default.svc:2379"},
		three: {"3 QuorumKV members are starting.", "http://quorumkv.default.svc:2379", "Without TLS"},
	} {
		if i := slices.IndexFunc(parts, func(p string) bool { return !strings.Contains(text, p) }); i >= 0 {
			t.Errorf("no %q in:\n%s", parts[i], text)
		}
	}
	if strings.Contains(one, "Without TLS") {
		t.Errorf("with TLS:\n%s", one)
	}
}
