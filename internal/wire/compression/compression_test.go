package compression

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"testing"

	"github.com/klauspost/compress/s2"
)

// sample has the given number of random bytes, followed by zeros.
func sample(size, random int) []byte {
	b := make([]byte, size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(b[:random]) // cannot fail
	return b
}

func TestWhatIsCompressed(t *testing.T) {
	for _, tc := range []struct {
		name string
		data []byte
		want bool
	}{
		{"too small", sample(MinBytes-1, 0), false},
		{"smallest", sample(MinBytes, 0), true},
		{"largest", sample(MaxBytes, 0), true},
		{"too large", sample(MaxBytes+1, 0), false},
		{"random", sample(10_000, 10_000), false},
		{"saves a tenth", sample(10_000, 9_000), false},
		{"saves a quarter", sample(10_000, 7_500), true},
	} {
		got, ok := Append([]byte("dst"), []byte("+"), tc.data)
		if ok != tc.want || !ok && string(got) != "dst" {
			t.Errorf("%s: %d bytes, %t", tc.name, len(got), ok)
		}
		if !ok {
			continue
		}
		block, found := bytes.CutPrefix(got, []byte("dst+"))
		expanded, err := Expand([]byte("x"), block)
		if !found || err != nil || expanded[0] != 'x' || !bytes.Equal(expanded[1:], tc.data) {
			t.Errorf("%s: expands to %d bytes, %v", tc.name, len(expanded), err)
		}
	}
}

func TestFaultyEncoder(t *testing.T) {
	data := sample(4000, 100)
	for name, encode := range map[string]func(dst, src []byte) []byte{
		//lint:ignore SA1019 the stored format is S2
		"other data": func(dst, _ []byte) []byte { return s2.Encode(dst, sample(4000, 99)) },
		//lint:ignore SA1019 the stored format is S2
		"cut short": func(dst, src []byte) []byte { return s2.Encode(dst, src)[:50] },
	} {
		if _, ok := appendWith(encode, nil, nil, data); ok {
			t.Errorf("%s: the block was accepted", name)
		}
	}
}

// TestReleasedBlock has a literal, a copy and a repeat, which is where S2 differs from Snappy.
func TestReleasedBlock(t *testing.T) {
	got, err := Expand(nil, []byte("\x0e\x08abc\x01\x03\x0d\x00"))
	if err != nil || string(got) != "abcabcabcabcab" {
		t.Errorf("%q, %v", got, err)
	}
}

func TestExpandInPlace(t *testing.T) {
	data := sample(4000, 100)
	block, _ := Append(nil, nil, data)
	buffer := bytes.Repeat([]byte{0xee}, len(data)+64)
	allocations := testing.AllocsPerRun(10, func() { _, _ = Expand(buffer[:0], block) })
	if allocations > 0 || !bytes.Equal(buffer, append(data, bytes.Repeat([]byte{0xee}, 64)...)) {
		t.Errorf("%v allocations, and the buffer ends in %x", allocations, buffer[len(data):])
	}
}

func FuzzExpand(f *testing.F) {
	block, _ := Append(nil, nil, sample(4000, 100))
	f.Add(block)
	f.Add(block[:len(block)-1])
	f.Add([]byte{})
	f.Add([]byte{0})
	f.Add(binary.AppendUvarint(nil, MaxBytes+1))
	f.Fuzz(func(t *testing.T, block []byte) {
		got, err := Expand(nil, block)
		n, _ := ExpandedLen(block)
		if err == nil && len(got) != n || err != nil && (len(got) > 0 || !errors.Is(err, ErrMalformed)) || cap(got) > MaxBytes {
			t.Errorf("%d bytes in a buffer of %d, %v; the block states %d", len(got), cap(got), err, n)
		}
	})
}
