package boltfile

import (
	"encoding/binary"
	"testing"
)

// A padded snapshot can exceed the quota of the etcd that it is restored to.
func TestWriterPadsLittle(t *testing.T) {
	for _, valueBytes := range []int{20, 700, 1400, 2100, 3000, 4100, 6000, 8200, 20_000, 70_000} {
		w, value, content := NewCounter(), make([]byte, valueBytes), 0
		b := w.NewBucket()
		for row := uint64(0); content < 8<<20; row++ {
			key := binary.BigEndian.AppendUint64(nil, row)
			if err := b.Add(key, value); err != nil {
				t.Fatal(err)
			}
			content += elementBytes + len(key) + len(value)
		}
		if _, err := b.Finish(); err != nil {
			t.Fatal(err)
		}
		if size := int(w.Pages()) * WriterPageSize; size > content+content/12 {
			t.Errorf("values of %d bytes: %d bytes of rows take %d bytes", valueBytes, content, size)
		}
	}
}
