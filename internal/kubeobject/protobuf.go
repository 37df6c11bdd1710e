package kubeobject

import (
	_ "embed"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"sync"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/cli/display"
)

// FieldNames has the names that protobuf lacks, as JSON. test/deploy/kubernetes/fieldnames generates it.
//
//go:embed fieldnames.json
var FieldNames []byte

// fieldName has as its shape "[]" for a list, "{}" for a map, and "*" for a field that is shown even if it is empty.
type fieldName struct{ name, shape, typeName string }

var fieldPattern = regexp.MustCompile(`(\d+):([^/ ]*)/?(\*|\[\]|\{\})?(\w*)`)

// These stand for the names of types: of an object of an unknown kind, and of a field without a name.
const anyObject, anyField = "?object", "?field"

// schema returns the message name for each kind, such as "apps/v1 Deployment", and the fields of each message.
var schema = sync.OnceValues(func() (map[string]string, map[string]map[protowire.Number]fieldName) {
	var file struct{ Kinds, Messages map[string]string }
	if err := json.Unmarshal(FieldNames, &file); err != nil {
		panic(err) // the file is embedded
	}
	messages := map[string]map[protowire.Number]fieldName{anyObject: {1: {"metadata", "", "ObjectMeta"}}}
	for name, fields := range file.Messages {
		messages[name] = map[protowire.Number]fieldName{}
		for _, part := range fieldPattern.FindAllStringSubmatch(fields, -1) {
			number, _ := strconv.Atoi(part[1]) // digits
			messages[name][protowire.Number(number)] = fieldName{part[2], part[3], part[4]}
		}
	}
	return file.Kinds, messages
})

type field struct {
	number   protowire.Number
	isNumber bool
	value    int64
	data     []byte
}

type message struct {
	fields []field
	whole  bool // else the fields are those before the first that makes no sense
}

func split(data []byte) (m message) {
	for len(data) > 0 {
		number, wire, size := protowire.ConsumeField(data)
		if size < 0 || wire == protowire.StartGroupType || len(m.fields) == maxLines {
			return m
		}
		_, _, tag := protowire.ConsumeTag(data)
		f := field{number: number, data: data[tag:size]}
		switch wire {
		case protowire.VarintType:
			value, _ := protowire.ConsumeVarint(f.data)
			f.isNumber, f.value, f.data = true, int64(value), nil
		case protowire.BytesType:
			f.data, _ = protowire.ConsumeBytes(f.data)
		}
		m.fields, data = append(m.fields, f), data[size:]
	}
	m.whole = true
	return m
}

// at returns an empty field if there is none of that number.
func (m message) at(number protowire.Number) field {
	if i := slices.IndexFunc(m.fields, func(f field) bool { return f.number == number }); i >= 0 {
		return m.fields[i]
	}
	return field{}
}

func (d *decoder) object(m message, typeName string, depth int) *orderedMap {
	_, messages := schema()
	names, o := messages[typeName], newOrderedMap()
	if d.lines -= len(m.fields); d.lines < 0 {
		return o
	}
	for _, f := range m.fields {
		known, ok := names[f.number]
		if !ok {
			known = fieldName{strconv.Itoa(int(f.number)), "*", anyField}
		}
		before, repeated := o.get(known.name)
		if known.shape == "{}" {
			entries, ok := before.(*orderedMap)
			if !ok {
				entries = newOrderedMap()
			}
			pair := split(f.data)
			entries.set(display.ValidUTF8(string(pair.at(1).data)), d.read(pair.at(2), known.typeName, depth))
			o.set(known.name, entries)
			continue
		}
		value := d.read(f, known.typeName, depth)
		inner, isObject := value.(*orderedMap)
		switch {
		case known.shape == "[]" || !ok && repeated:
			list, isList := before.([]any)
			if repeated && !isList {
				list = []any{before}
			}
			o.set(known.name, append(list, value))
		case known.name == "":
			o.merge(inner)
		case known.shape == "*" || isObject && len(inner.names) > 0 || !isObject && value != "" && value != int64(0) && value != false:
			o.set(known.name, value)
		}
	}
	return o
}

// read returns a field as a string, a number, a boolean or an object.
func (d *decoder) read(f field, typeName string, depth int) any {
	switch {
	case f.isNumber && typeName == "bool":
		return f.value != 0
	case f.isNumber:
		return f.value
	}
	m := split(f.data)
	switch typeName {
	case "Time", "MicroTime":
		if len(m.fields) == 0 {
			return ""
		}
		return time.Unix(m.at(1).value, m.at(2).value).UTC()
	case "Quantity", "FieldsV1", "RawExtension":
		return textOrHex(m.at(1).data)
	case "IntOrString":
		if m.at(1).value == 0 {
			return m.at(2).value
		}
		return textOrHex(m.at(3).data)
	case "", "bytes":
		return textOrHex(f.data)
	case anyField:
		if display.IsText(f.data) && (len(f.data) < 2 || f.data[0] >= ' ' && f.data[1] >= ' ') { // it is more likely to be a text
			return string(f.data)
		}
	}
	if !m.whole || depth >= maxDepth {
		return textOrHex(f.data)
	}
	return d.object(m, typeName, depth+1)
}

func textOrHex(data []byte) string {
	if display.IsText(data) {
		return string(data)
	}
	return fmt.Sprintf("% x", data)
}
