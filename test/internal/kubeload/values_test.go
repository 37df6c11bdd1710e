package kubeload

import (
	"testing"

	"github.com/klauspost/compress/s2"
	"github.com/klauspost/compress/zstd"
)

// TestCompressionRatio compresses each value alone. Real pods shrink by a factor of 2.0 with s2, and 2.4 with zstd.
func TestCompressionRatio(t *testing.T) {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1))
	if err != nil {
		t.Fatal(err)
	}
	defer encoder.Close()
	codecs := map[string]func([]byte) []byte{
		//lint:ignore SA1019 the stored format is S2
		"s2":   func(b []byte) []byte { return s2.Encode(nil, b) },
		"zstd": func(b []byte) []byte { return encoder.EncodeAll(b, nil) },
	}
	for codec, compress := range codecs {
		for _, kind := range []Kind{Pod, Node, Large} {
			for incompressible, want := range map[bool][2]float64{false: {2, 2.5}, true: {0.99, 1}} {
				var plain, compressed int
				for id := range 100 {
					value := appendValue(nil, name{kind, id}, id%8, incompressible)
					plain, compressed = plain+len(value), compressed+len(compress(value))
				}
				ratio := float64(plain) / float64(compressed)
				t.Logf("%s, %s, incompressible %v: %.2f", codec, kinds[kind].prefix, incompressible, ratio)
				if ratio < want[0] || ratio > want[1] {
					t.Errorf("the ratio must be between %v and %v", want[0], want[1])
				}
			}
		}
	}
}

func TestDifferenceBetweenValues(t *testing.T) {
	pod, other := name{Pod, 1}, name{Pod, 2}
	for _, tc := range []struct {
		what        string
		a, b        []byte
		least, most int
	}{
		{"an update", appendValue(nil, pod, 1, false), appendValue(nil, pod, 2, false), 32, 64},
		{"another pod", appendValue(nil, pod, 1, false), appendValue(nil, other, 1, false), 9000, 10_000},
		{"an encrypted update", appendValue(nil, pod, 1, true), appendValue(nil, pod, 2, true), 9000, 10_000},
	} {
		changed := 0
		for i := range tc.a {
			if tc.a[i] != tc.b[i] {
				changed++
			}
		}
		if changed < tc.least || changed > tc.most {
			t.Errorf("%s changes %d bytes, want %d to %d", tc.what, changed, tc.least, tc.most)
		}
	}
}
