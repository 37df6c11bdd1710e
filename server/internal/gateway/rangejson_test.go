package gateway

import (
	"math/rand/v2"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestRangeJSONIsProtojsons draws the fields by reflection, so it also fails when a new version of the API adds a field.
func TestRangeJSONIsProtojsons(t *testing.T) {
	rng, marshaler := testkit.Rand(t), newMarshaler(1)
	for range 3000 {
		r := &pb.RangeResponse{}
		drawFields(t, rng, r.ProtoReflect())
		want, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(r)
		testkit.Must(t, err)
		got, err := marshaler.Marshal(r)
		if want = withoutSpaces(want); err != nil || string(got) != string(want) {
			t.Fatalf("got %s and %v, want %s", got, err, want)
		}
	}
}

func drawFields(t *testing.T, rng *rand.Rand, m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		switch f := fields.Get(i); {
		case rng.IntN(3) == 0:
		case f.IsList():
			for range rng.IntN(4) {
				drawFields(t, rng, m.Mutable(f).List().AppendMutable().Message())
			}
		case f.Kind() == protoreflect.MessageKind:
			drawFields(t, rng, m.Mutable(f).Message())
		case f.Kind() == protoreflect.BoolKind:
			m.Set(f, protoreflect.ValueOfBool(true))
		case f.Kind() == protoreflect.Int64Kind:
			m.Set(f, protoreflect.ValueOfInt64(int64(rng.Uint64())>>rng.IntN(64)))
		case f.Kind() == protoreflect.Uint64Kind:
			m.Set(f, protoreflect.ValueOfUint64(rng.Uint64()))
		case f.Kind() == protoreflect.BytesKind:
			value := make([]byte, rng.IntN(9))
			for i := range value {
				value[i] = byte(rng.Uint32())
			}
			m.Set(f, protoreflect.ValueOfBytes(value))
		default:
			t.Fatalf("cannot draw %s", f.FullName())
		}
	}
}
