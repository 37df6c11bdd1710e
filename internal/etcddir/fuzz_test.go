package etcddir_test

import (
	"bytes"
	"encoding/binary"
	"hash/crc32"
	"os"
	"path/filepath"
	"testing"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// reseal rewrites the readable frames of a WAL file with correct checksums, so that mutations reach the code behind the checksum.
func reseal(wal []byte) (sealed []byte) {
	var crc uint32
	for len(wal) >= 8 {
		length := int(binary.LittleEndian.Uint16(wal))
		end := 8 + (length+7)&^7
		if length < 4 || end > len(wal) {
			break
		}
		record := wal[8 : 8+length]
		var data []byte
		if _, n := protowire.ConsumeVarint(record[3:]); n > 0 && 4+n < length { // after the type, the checksum and the data's tag
			data, _ = protowire.ConsumeBytes(record[4+n:])
		}
		crc = crc32.Update(crc, castagnoli, data)
		sealed, wal = appendFrame(sealed, uint64(record[1]), crc, data), wal[end:]
	}
	return append(sealed, wal...)
}

// FuzzWAL mutates a WAL of etcd 3.4. It must be refused with advice, or be converted consistently with its summary.
func FuzzWAL(f *testing.F) {
	member := filepath.Join(unpack(f, "3.4"), "killed")
	files := filesOf(f, member)
	wal, err := os.ReadFile(filepath.Join(member, "wal", walName(0)))
	must(f, err)
	wal = wal[:len(bytes.TrimRight(wal, "\x00"))+16]
	if !bytes.Equal(reseal(wal), wal) {
		f.Fatal("reseal changes a valid WAL")
	}
	f.Add(wal, true)
	f.Add(wal, false)
	f.Add(wal[:len(wal)-200], true)
	f.Fuzz(func(t *testing.T, wal []byte, sealed bool) {
		if sealed {
			wal = reseal(wal)
		}
		d, err := etcddir.Open(etcddir.Files{Snap: files.Snap, DB: files.DB, WAL: inMemory(t, wal)})
		if err == nil {
			defer d.Close()
			s := d.Summary()
			if s.Commit.Index > s.Last.Index || s.Term < s.Last.Term || !d.Has(s.Commit, s.CommitSum) {
				t.Fatalf("inconsistent summary %+v", s)
			}
			if err = d.CheckMembership(); err == nil {
				_, err = d.Convert(memfs.New(1, t.TempDir()), convert.Options{Backend: small})
			}
		}
		if err != nil && !isRefusal(err) {
			t.Fatalf("an error without a reason and advice: %v", err)
		}
	})
}
