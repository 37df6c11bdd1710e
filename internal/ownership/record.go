package ownership

import (
	"encoding/hex"
	"fmt"
	"hash/crc32"
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/internal/env"
)

// The file wal/owner has four lines:
//
//	QuorumKV WAL owner 1
//	the member's incarnation, in hexadecimal
//	the absolute path of the data directory, as a quoted Go string
//	the CRC-32 (IEEE) of the first three lines, in hexadecimal
//
// Releases up to 0.4.0 ignore the file and keep it. It holds no data, so a file that is unreadable, corrupt or of another version is treated
// as missing, and replaced.
const (
	recordFile     = "owner"
	recordHeader   = "QuorumKV WAL owner 1"
	maxRecordBytes = 32 << 10
)

// record says which data directory last started with a WAL.
type record struct {
	incarnation [16]byte
	dataDir     string
}

func (r record) encode() string {
	text := fmt.Sprintf("%s\n%x\n%q\n", recordHeader, r.incarnation, r.dataDir)
	return fmt.Sprintf("%s%08x\n", text, crc32.ChecksumIEEE([]byte(text)))
}

func loadRecord(walDir string) (r record, ok bool) {
	content, err := env.ReadFile(env.ReadOnlyDir(walDir), recordFile, maxRecordBytes)
	lines := strings.Split(string(content), "\n")
	if err != nil || len(lines) < 3 {
		return r, false
	}
	// The comparison below detects a field that does not parse.
	incarnation, _ := hex.DecodeString(lines[1])
	copy(r.incarnation[:], incarnation)
	r.dataDir, _ = strconv.Unquote(lines[2])
	return r, r.encode() == string(content)
}

// store replaces the record atomically. It writes nothing if the record is unchanged, so a restart needs no space. The WAL deletes a
// temporary file that a crash has left.
func (r record) store(walDir string) error {
	if old, ok := loadRecord(walDir); ok && old == r {
		return nil
	}
	return env.WriteFile(env.Dir(walDir), recordFile, []byte(r.encode()))
}
