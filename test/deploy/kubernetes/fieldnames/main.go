// Command fieldnames writes what package kubeobject needs to show Kubernetes' objects: they are stored as protobuf, which has numbers in the place
// of the fields' names. The names are those of the types in k8s.io/api. CustomResourceDefinitions are stored as JSON, and need none.
//
//	cd test/deploy/kubernetes && go run ./fieldnames ../../../internal/kubeobject/fieldnames.json
package main

import (
	"encoding/json"
	"fmt"
	"log"
	"maps"
	"os"
	"path"
	"reflect"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"
)

// stored are the groups whose objects the page knows, each in the version in which API servers store it.
var stored = []string{
	"v1", "admissionregistration.k8s.io/v1", "apps/v1", "autoscaling/v2", "batch/v1", "coordination.k8s.io/v1",
	"discovery.k8s.io/v1", "flowcontrol.apiserver.k8s.io/v1", "networking.k8s.io/v1", "node.k8s.io/v1", "policy/v1",
	"rbac.authorization.k8s.io/v1", "resource.k8s.io/v1", "scheduling.k8s.io/v1", "storage.k8s.io/v1",
}

// table has the message of each kind, and the fields of each message, as NUMBER:NAME/TYPE with a space between two.
//
// A field without a name is one whose fields stand in its place. A type begins with * if the field says something also with the value zero, []
// if there may be several, and {} if there is one for each text. What follows is bool, bytes, a message, or nothing: a number or a text.
type table struct {
	Kinds    map[string]string `json:"kinds"`
	Messages map[string]string `json:"messages"`
}

// writer gives each type a name.
type writer struct {
	table
	names map[reflect.Type]string
}

func main() {
	log.SetFlags(0)
	if len(os.Args) != 2 {
		log.Fatal("usage: fieldnames FILE")
	}
	w := writer{table{map[string]string{}, map[string]string{}}, map[reflect.Type]string{}}
	known := scheme.Scheme.AllKnownTypes()
	for _, kind := range slices.SortedFunc(maps.Keys(known), func(a, b schema.GroupVersionKind) int { return strings.Compare(a.String(), b.String()) }) {
		version := kind.GroupVersion().String()
		if _, isObject := reflect.New(known[kind]).Interface().(metav1.Object); isObject && slices.Contains(stored, version) {
			w.Kinds[version+" "+kind.Kind] = w.message(known[kind])
		}
	}
	data, err := json.MarshalIndent(w.table, "", " ")
	if err == nil {
		err = os.WriteFile(os.Args[1], append(data, '\n'), 0o644)
	}
	if err != nil {
		log.Fatal(err)
	}
}

// message returns the name of a type, with which its fields are in the table.
func (w writer) message(t reflect.Type) string {
	if name, known := w.names[t]; known {
		return name
	}
	name := t.Name()
	if _, taken := w.Messages[name]; taken { // by another group
		name = path.Base(path.Dir(t.PkgPath())) + name
	}
	w.names[t], w.Messages[name] = name, "" // it may have itself as a part
	var fields []string
	for f := range t.Fields() {
		if text := w.field(f); text != "" {
			fields = append(fields, text)
		}
	}
	w.Messages[name] = strings.Join(fields, " ")
	return name
}

func (w writer) field(f reflect.StructField) string {
	tag := strings.Split(f.Tag.Get("protobuf"), ",")
	if len(tag) < 2 {
		return ""
	}
	name, options, _ := strings.Cut(f.Tag.Get("json"), ",")
	if name == "" && !f.Anonymous {
		name = strings.ToLower(f.Name[:1]) + f.Name[1:]
	}
	t, kind := f.Type, ""
	switch t.Kind() {
	case reflect.Pointer:
		t, kind = t.Elem(), "*"
	case reflect.Map:
		t, kind = t.Elem(), "{}"
	case reflect.Slice:
		if t.Elem().Kind() != reflect.Uint8 {
			t, kind = t.Elem(), "[]"
		}
	}
	if kind == "" && !strings.Contains(options, "omitempty") {
		kind = "*"
	}
	return strings.TrimSuffix(fmt.Sprintf("%s:%s/%s%s", tag[1], name, kind, w.value(t)), "/")
}

// value says how one value of a field is written.
func (w writer) value(t reflect.Type) string {
	switch t.Kind() {
	case reflect.Bool:
		return "bool"
	case reflect.Slice:
		if t.Elem().Kind() == reflect.Uint8 {
			return "bytes"
		}
		return w.message(t)
	case reflect.Struct:
		return w.message(t)
	}
	return ""
}
