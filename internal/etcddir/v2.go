package etcddir

import (
	"encoding/json"
	"maps"
	"math"
	"path"
	"slices"
	"strconv"
	"strings"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// v2Node is a node of etcd's v2 store, whose JSON form is the data of a snapshot.
type v2Node struct {
	Value    string
	Children map[string]v2Node // nil for a key
}

// v2Root returns an empty node if the store cannot be parsed.
func v2Root(store []byte) v2Node {
	var tree struct{ Root v2Node }
	_ = json.Unmarshal(store, &tree)
	return tree.Root
}

// v2Members returns the members that the v2 store has below /0/members. It leaves out what it cannot parse.
func v2Members(store []byte) map[uint64]apply.Member {
	members := map[uint64]apply.Member{}
	for name, node := range v2Root(store).Children["0"].Children["members"].Children {
		var m apply.Member
		id, err := strconv.ParseUint(name, 16, 64)
		if err != nil || json.Unmarshal([]byte(node.Children["raftAttributes"].Value), &m) != nil {
			continue
		}
		_ = json.Unmarshal([]byte(node.Children["attributes"].Value), &m) // a member that never started has no attributes
		m.ID = id
		members[id] = m
	}
	return members
}

// v2Keys is a set of keys as clients name them. The store has them below /1.
type v2Keys map[string]bool

func (keys v2Keys) addChildren(dir string, node v2Node) {
	for name, child := range node.Children {
		if child.Children == nil {
			keys[path.Join(dir, name)] = true
		}
		keys.addChildren(path.Join(dir, name), child)
	}
}

// apply repeats a v2 request without evaluating conditions or TTLs. In doubt, a key exists.
func (keys v2Keys) apply(request []byte) {
	// The fields of etcdserverpb.Request.
	const method, name, dir, prevValue, prevIndex, recursive = 2, 3, 5, 6, 7, 12
	var texts [recursive + 1]string
	var numbers [recursive + 1]uint64
	eachField(request, func(field protowire.Number, value uint64, data []byte) {
		if field <= recursive {
			texts[field], numbers[field] = string(data), value
		}
	})
	key, isKey := strings.CutPrefix(texts[name], "/1/")
	key = path.Join("/", key)
	switch m := texts[method]; {
	case texts[name] == "" && m != "": // an InternalRaftRequest has the request in that field
		keys.apply([]byte(m))
	case !isKey:
	case (m == "PUT" || m == "POST") && numbers[dir] == 0:
		keys[key] = true
	case m == "DELETE" && texts[prevValue] == "" && numbers[prevIndex] == 0:
		delete(keys, key)
		if numbers[recursive] != 0 {
			maps.DeleteFunc(keys, func(k string, _ bool) bool { return strings.HasPrefix(k, key+"/") })
		}
	}
}

// CheckV2 refuses a member that has keys of the v2 API, in its last snapshot or in the entries after it.
func (d *Dir) CheckV2() error {
	if d.log == nil {
		return nil
	}
	keys, from := v2Keys{}, uint64(0)
	for _, s := range slices.Backward(d.log.snapshots) {
		file, err := readSnapFile(d.snap, s.Position)
		if err != nil {
			return err
		}
		if file != nil {
			keys.addChildren("/", v2Root(file.GetData()).Children["1"])
			from = s.Index + 1
			break
		}
	}
	err := d.log.each(from, math.MaxUint64, func(e entry) error {
		if e.kind == raftpb.EntryNormal && isV2(e.data) {
			keys.apply(e.data)
		}
		return nil
	})
	if err != nil || len(keys) == 0 {
		return err
	}
	names := slices.Sorted(maps.Keys(keys))
	return refuse(ErrV2Keys, "Move the clients of these keys to the v3 API with etcd first. To take over without the keys, set --drop-v2-keys.",
		"%d in all, such as %q", len(names), names[:min(3, len(names))])
}

// isV2 reports whether an entry's data has field 2: the method of a bare v2 request, or the v2 request in an InternalRaftRequest.
func isV2(data []byte) (found bool) {
	wellFormed := eachField(data, func(number protowire.Number, _ uint64, _ []byte) { found = found || number == 2 })
	return wellFormed && found
}
