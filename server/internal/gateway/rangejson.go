package gateway

import (
	"encoding/base64"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
)

// pairSyntaxBytes covers the names and punctuation of one pair, and numbers of a usual size.
const pairSyntaxBytes = 128

// marshalRange writes the same text as protojson for a response with at least one pair. It allocates the text once, whereas protojson
// copies each value three times and spends more on reflection than on the values.
func (j *stableJSON) marshalRange(r *pb.RangeResponse) ([]byte, error) {
	before, err := j.Marshal(&pb.RangeResponse{Header: r.Header})
	if err != nil {
		return nil, err
	}
	after, err := j.Marshal(&pb.RangeResponse{More: r.More, Count: r.Count})
	if err != nil {
		return nil, err
	}
	size := len(before) + len(after)
	for _, kv := range r.Kvs {
		size += pairSyntaxBytes + base64.StdEncoding.EncodedLen(len(kv.GetKey())+len(kv.GetValue()))
	}
	text := append(make([]byte, 0, size), before[:len(before)-1]...)
	text = append(appendName(text, "kvs"), '[')
	for _, kv := range r.Kvs {
		text = append(appendPair(text, kv), ',')
	}
	text[len(text)-1] = ']'
	if string(after) != "{}" {
		text = append(text, ',')
	}
	return append(text, after[1:]...), nil
}

func appendPair(text []byte, kv *mvccpb.KeyValue) []byte {
	text = appendBytes(append(text, '{'), "key", kv.GetKey())
	text = appendInt(text, "create_revision", kv.GetCreateRevision())
	text = appendInt(text, "mod_revision", kv.GetModRevision())
	text = appendInt(text, "version", kv.GetVersion())
	text = appendBytes(text, "value", kv.GetValue())
	text = appendInt(text, "lease", kv.GetLease())
	return append(text, '}')
}

func appendBytes(text []byte, name string, value []byte) []byte {
	if len(value) == 0 {
		return text
	}
	return append(base64.StdEncoding.AppendEncode(append(appendName(text, name), '"'), value), '"')
}

// appendInt writes a string, which is protobuf's JSON form of a 64-bit integer.
func appendInt(text []byte, name string, value int64) []byte {
	if value == 0 {
		return text
	}
	return append(strconv.AppendInt(append(appendName(text, name), '"'), value, 10), '"')
}

// appendName begins the next field of the object that is open at the end of text.
func appendName(text []byte, name string) []byte {
	if text[len(text)-1] != '{' {
		text = append(text, ',')
	}
	return append(append(append(text, '"'), name...), `":`...)
}
