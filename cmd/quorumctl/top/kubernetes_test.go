package top

import (
	"strings"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

func part(number protowire.Number, content ...string) string {
	return string(protowire.AppendString(protowire.AppendTag(nil, number, protowire.BytesType), strings.Join(content, "")))
}

func number(field protowire.Number, value uint64) string {
	return string(protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), value))
}

func stored(apiVersion, kind string, fields ...string) []byte {
	return []byte("k8s\x00" + part(1, part(1, apiVersion), part(2, kind)) + part(2, fields...))
}

func secret(password string) []byte {
	return stored("v1", "Secret", part(2, part(1, "password"), part(2, password)))
}

func TestKubernetes(t *testing.T) {
	var r renderer
	for _, c := range []struct{ value, want string }{
		{string(stored("v1", "Pod",
			part(1, part(1, "web"), part(2), part(8, number(1, 1800000000)), part(11, part(1, "on"), part(2, "true")), part(17, part(1, "kubectl"))),
			part(2, part(2, part(6, number(3, 80)), part(8, part(1, part(1, "cpu"), part(2, part(1, "100m"))))), number(4, 0), number(11, 1), number(999, 7)))),
			`apiVersion: v1
kind: Pod
metadata:
  name: web
  creationTimestamp: 2027-01-15T08:00:00Z
  labels:
    "on": "true"
  managedFields: (left out)
spec:
  containers:
  - ports:
    - containerPort: 80
    resources:
      limits:
        cpu: 100m
  terminationGracePeriodSeconds: 0
  hostNetwork: true
  "999": 7
`},
		{string(stored("x/v1", "New", part(1, part(1, "n")), part(2, "one"), part(2, "two"))),
			"apiVersion: x/v1\nkind: New\nmetadata:\n  name: \"n\"\n\"2\":\n- one\n- two\n"},
		{`{"z":[{"b":null,"a":"1234"},[]],"kind":"Cake","y":{},"apiVersion":"x/v1"}`, "apiVersion: x/v1\nkind: Cake\nz:\n- b: null\n  a: \"1234\"\n- []\n\"y\": {}\n"},
		{`{"kind":"Cake","apiVersion":"x/v1","size":9007199254740993}`, "apiVersion: x/v1\nkind: Cake\nsize: 9007199254740993\n"},
	} {
		if got := r.render([]byte(c.value)); got != c.want {
			t.Errorf("got\n%s\nwant\n%s", got, c.want)
		}
	}
}

// TestSecrets: also one that cannot be taken apart stays hidden.
func TestSecrets(t *testing.T) {
	const begin = `{"apiVersion":"v1","kind":"Secret",`
	for _, value := range []string{
		string(secret("swordfish")),
		string(secret("swordfish")) + "\xff",
		string(stored("v1", "Secret", part(2, part(2, "swordfish")), "\xff")),
		begin + `"stringData":{"a":"swordfish"}}`,
		begin + `"data":["swordfish"]}`,
		begin + `"metadata":{"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"swordfish"}}}`,
		begin + `"data":{"a":"swordfish"},"deep":` + strings.Repeat("[", 99) + strings.Repeat("]", 99) + `}`,
	} {
		for f := range format(len(formatNames)) {
			if got := (renderer{format: f}).render([]byte(value)); strings.Contains(got, "swordfish") || !strings.Contains(got, "(hidden)") {
				t.Errorf("%q as %s:\n%s", value, formatNames[f], got)
			}
		}
		h := history{History: uiapi.History{Versions: []uiapi.KeyVersion{{Value: []byte(value)}}}}
		if got := h.concealed().Versions[0]; got.Value != nil || !got.Hidden {
			t.Errorf("%q is in the JSON", value)
		}
	}
}

func TestDeepValuesStaySmall(t *testing.T) {
	nested := part(1, "\x00")
	for range 2000 {
		nested = part(1, nested)
	}
	for _, value := range [][]byte{[]byte(strings.Repeat("[", 5000) + strings.Repeat("]", 5000)), stored("x/v1", "New", part(2, nested))} {
		if got := (renderer{}).render(value); len(got) > 10*len(value) {
			t.Errorf("%d bytes are shown as %d", len(value), len(got))
		}
	}
}
