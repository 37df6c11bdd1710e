package gateway

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/grpc-ecosystem/grpc-gateway/v2/runtime"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/server/internal/guards"
)

// newMarshaler returns etcd's JSON encoding. It decodes at most limit bytes for one message.
func newMarshaler(limit int64) runtime.Marshaler {
	return lineMarshaler{boundedMarshaler{
		Marshaler: &runtime.HTTPBodyMarshaler{Marshaler: &stableJSON{runtime.JSONPb{
			MarshalOptions:   protojson.MarshalOptions{UseProtoNames: true},
			UnmarshalOptions: protojson.UnmarshalOptions{DiscardUnknown: true},
		}}},
		limit: limit,
	}}
}

// lineMarshaler makes the newline after a streamed message part of the message, so that both are sent in one HTTP chunk. Clients such
// as etcd3gw parse each chunk as JSON, and fail on a chunk that has only the newline.
type lineMarshaler struct{ runtime.Marshaler }

func (m lineMarshaler) Marshal(v any) ([]byte, error) {
	text, err := m.Marshaler.Marshal(v)
	if _, unary := v.(proto.Message); err != nil || unary { // a streamed message is wrapped in a map, under "result" or "error"
		return text, err
	}
	return append(text, '\n'), nil
}

// Delimiter is empty because Marshal has added it.
func (lineMarshaler) Delimiter() []byte { return nil }

// boundedMarshaler limits the size of each decoded message, because the decoder buffers the text until it finds the end.
type boundedMarshaler struct {
	runtime.Marshaler
	limit int64
}

func (m boundedMarshaler) NewDecoder(r io.Reader) runtime.Decoder {
	bounded := &boundedReader{r: r, limit: m.limit}
	d := m.Marshaler.NewDecoder(bounded)
	return runtime.DecoderFunc(func(v any) error {
		bounded.left = bounded.limit
		return d.Decode(v)
	})
}

// boundedReader fails once a message has exceeded its limit.
type boundedReader struct {
	r           io.Reader
	limit, left int64 // bytes of one message
}

func (b *boundedReader) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, errTextTooLong(b.limit)
	}
	n, err := b.r.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}

func errTextTooLong(limit int64) error {
	return guards.RequestSize.Reject(fmt.Errorf("message is too large: its JSON has more than %d bytes", limit))
}

// stableJSON is protojson with the same output from every build. In about half of all binaries, protojson deliberately puts a space
// after each comma, and a no-break space into its errors.
type stableJSON struct{ runtime.JSONPb }

// spacedCommas is set if protojson adds the spaces in this binary.
var spacedCommas = strings.Contains(protojson.MarshalOptions{}.Format(&pb.ResponseHeader{ClusterId: 1, MemberId: 1}), " ")

func (j *stableJSON) Marshal(v any) ([]byte, error) {
	if r, ok := v.(*pb.RangeResponse); ok && len(r.GetKvs()) > 0 {
		return j.marshalRange(r)
	}
	text, err := j.JSONPb.Marshal(v)
	if err == nil && spacedCommas {
		text = withoutSpaces(text)
	}
	return text, err
}

// withoutSpaces removes the spaces outside of strings, in place. A large response consists mostly of long strings,
// so skipping them is much faster than parsing the JSON.
func withoutSpaces(text []byte) []byte {
	kept := text[:0]
	for len(text) > 0 {
		between := bytes.IndexByte(text, '"')
		if between < 0 {
			between = len(text)
		}
		for _, c := range text[:between] {
			if c != ' ' {
				kept = append(kept, c)
			}
		}
		text = text[between:]
		n := stringLength(text)
		kept = append(kept, text[:n]...)
		text = text[n:]
	}
	return kept
}

// stringLength is the length of the JSON string that text begins with, quotes included; 0 at the end of the text.
func stringLength(text []byte) int {
	for n := 1; n < len(text); n++ {
		end := bytes.IndexByte(text[n:], '"')
		if end < 0 {
			break
		}
		n += end
		if escapes := len(text[1:n]) - len(bytes.TrimRight(text[1:n], `\`)); escapes%2 == 0 {
			return n + 1
		}
	}
	return len(text)
}

func (j *stableJSON) NewDecoder(r io.Reader) runtime.Decoder {
	d := j.JSONPb.NewDecoder(r)
	return runtime.DecoderFunc(func(v any) error {
		err := d.Decode(v)
		if errors.Is(err, proto.Error) {
			return errors.New(strings.ReplaceAll(err.Error(), "proto:\u00a0", "proto: "))
		}
		return err
	})
}
