package gateway

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/protobuf/encoding/protojson"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestSpacesOfJSON: whatever spaces a build puts between the parts of a message, the text is the same. Strings stay as they are.
func TestSpacesOfJSON(t *testing.T) {
	rng := testkit.Rand(t)
	for range 2000 {
		m := &pb.WatchResponse{WatchId: rng.Int64N(3), Canceled: rng.IntN(2) == 0, Header: &pb.ResponseHeader{Revision: 7}}
		for range rng.IntN(5) {
			m.CancelReason += []string{"a", ", ", `"`, `\`, " ", "é", "\n", `\"`, "proto: "}[rng.IntN(9)]
		}
		for range rng.IntN(3) {
			m.Events = append(m.Events, &mvccpb.Event{Type: mvccpb.DELETE, Kv: &mvccpb.KeyValue{Key: make([]byte, rng.IntN(9))}})
		}
		text, err := protojson.Marshal(m)
		if err != nil {
			t.Fatal(err)
		}
		var want, spaced bytes.Buffer
		if err := json.Compact(&want, text); err != nil {
			t.Fatal(err)
		}
		if err := json.Indent(&spaced, text, "", " "); err != nil {
			t.Fatal(err)
		}
		for _, form := range []string{string(text), strings.ReplaceAll(spaced.String(), "\n", "")} {
			if got := withoutSpaces([]byte(form)); string(got) != want.String() {
				t.Fatalf("%s\nbecomes\n%s\nwant\n%s", form, got, want.String())
			}
		}
	}
	for _, cut := range []string{"", `"`, `{"a`, `{"a\"`} { // never from protojson
		if got := withoutSpaces([]byte(cut)); string(got) != cut {
			t.Errorf("%q becomes %q", cut, got)
		}
	}
}

// BenchmarkGatewayJSON compares what it takes to write a response with what it takes to remove the spaces from it.
func BenchmarkGatewayJSON(b *testing.B) {
	for _, size := range []int{20, 200, 2000} {
		m := &pb.RangeResponse{Header: &pb.ResponseHeader{Revision: 7, ClusterId: 1 << 60, MemberId: 1 << 61}}
		for i := range 1000 {
			m.Kvs = append(m.Kvs, &mvccpb.KeyValue{
				Key: fmt.Appendf(nil, "key/%d", i), Value: make([]byte, size), Version: 1, CreateRevision: 1 << 20, ModRevision: 1 << 20,
			})
		}
		text, err := protojson.Marshal(m)
		if err != nil {
			b.Fatal(err)
		}
		spaced := bytes.ReplaceAll(bytes.ReplaceAll(text, []byte(", "), []byte(",")), []byte(","), []byte(", "))
		b.Run(fmt.Sprintf("protojson/%d", size), func(b *testing.B) {
			for b.Loop() {
				if _, err := protojson.Marshal(m); err != nil {
					b.Fatal(err)
				}
			}
		})
		b.Run(fmt.Sprintf("withoutSpaces/%d", size), func(b *testing.B) {
			buffer := make([]byte, len(spaced))
			for b.Loop() {
				copy(buffer, spaced)
				withoutSpaces(buffer)
			}
		})
		b.Run(fmt.Sprintf("compact/%d", size), func(b *testing.B) {
			for b.Loop() {
				var out bytes.Buffer
				if err := json.Compact(&out, spaced); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
