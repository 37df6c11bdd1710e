package etcddir

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/backend"
)

const (
	databaseName = "db"
	// rowOverhead is what a row takes in the converted file besides its key and value: bbolt's element header and our checksum.
	rowOverhead = 16 + 5
)

// database is etcd's bbolt file, and what the takeover needs to know before it converts the file.
type database struct {
	file env.File
	path string
	size int64

	// index is the consistent index: the last entry that the file reflects. term is that entry's term, from etcd 3.5 on.
	index, term                    uint64
	clusterVersion, storageVersion string
	members                        map[uint64]apply.Member
	removed                        map[uint64]bool
	alarms                         map[pb.AlarmType]bool
	authEnabled                    bool
	authRevision                   uint64
	users, roles                   records
	// checkpoints has the remaining TTL of each lease for which etcd has stored one.
	checkpoints map[int64]int64
	rowBytes    int64
	keys        *keyHasher // while the file is read
	content     *Content
}

// records are the names and values of a bucket's rows.
type records [][2][]byte

func (r records) each(visit func(name, record []byte) error) error {
	for _, row := range r {
		if err := visit(row[0], row[1]); err != nil {
			return err
		}
	}
	return nil
}

// errChanged means that a running etcd has committed while its database was read.
var errChanged = errors.New("etcd's database changes too fast to be read. Try again when etcd has less load")

// openDatabase reads every page of the file, or only the small buckets if etcd is running. It does not use bbolt, and takes no lock.
func openDatabase(dir env.FS, live bool) (*database, error) {
	file, size, err := openFile(dir, databaseName)
	if err != nil {
		return nil, fmt.Errorf("open etcd's database: %w", err)
	}
	db := &database{
		file: file, path: dir.MapPath(databaseName), size: size,
		members: map[uint64]apply.Member{}, removed: map[uint64]bool{}, alarms: map[pb.AlarmType]bool{}, keys: newKeyHasher(),
		checkpoints: map[int64]int64{},
	}
	// bbolt reuses the pages of a state only after it has committed the next one, which changes a meta page.
	before := db.metaPages()
	if err = db.read(live); live && !bytes.Equal(before, db.metaPages()) {
		err = errChanged
	}
	if err != nil {
		return nil, errors.Join(err, file.Close())
	}
	if !live {
		db.content = db.keys.content(db.index)
		db.content.Access = db.accessHash()
	}
	db.keys = nil
	return db, nil
}

func (db *database) metaPages() []byte {
	pages := make([]byte, 2*os.Getpagesize())
	n, _ := db.file.ReadAt(pages, 0) // read reports an unreadable file
	return pages[:n]
}

func (db *database) read(live bool) error {
	buckets := map[string]bool{}
	pages, err := backend.Extent(db.file)
	if err == nil && pages > db.size {
		return corrupt("the database is truncated: it has %d of %d bytes", db.size, pages)
	}
	if err == nil {
		err = backend.ReadRows(db.file, func(name []byte) backend.Row {
			bucket := string(name)
			buckets[bucket] = true
			if live && (bucket == string(backend.Key) || bucket == string(backend.Lease)) {
				db.rowBytes = pages
				return nil
			}
			return func(key, value []byte) error {
				db.rowBytes += int64(len(key) + len(value) + rowOverhead)
				if !db.takeRow(bucket, key, value) {
					return corrupt("the database has a malformed record %q in the bucket %s", key, bucket)
				}
				return nil
			}
		})
	}
	switch {
	case errors.Is(err, ErrCorrupt):
		return err
	case errors.Is(err, backend.ErrNewBolt):
		return refuse(ErrVersion, adviceNewer, "the database has an unknown bbolt format")
	case errors.Is(err, backend.ErrNoBolt), errors.Is(err, backend.ErrDamaged):
		return corrupt("the database cannot be read: %v", err)
	case err != nil:
		return fmt.Errorf("read etcd's database: %w", err)
	case !buckets[string(backend.Key)] || !buckets[string(backend.Meta)]:
		return corrupt("the database lacks the key or meta bucket")
	}
	return nil
}

// takeRow reports whether the row is well formed.
func (db *database) takeRow(bucket string, key, value []byte) bool {
	switch bucket {
	case string(backend.Key):
		db.keys.add(key, value)
	case string(backend.Lease):
		eachField(value, func(number protowire.Number, remainingTTL uint64, _ []byte) {
			if number == 3 && remainingTTL > 0 && len(key) == 8 {
				db.checkpoints[int64(binary.BigEndian.Uint64(key))] = int64(remainingTTL)
			}
		})
	case string(backend.Meta):
		switch string(key) {
		case "consistent_index":
			return parseUint64(value, &db.index)
		case "term":
			return parseUint64(value, &db.term)
		case "storageVersion":
			db.storageVersion = string(value)
		case "scheduledCompactRev", "finishedCompactRev":
			if len(value) >= revisionBytes {
				db.keys.compacted = max(db.keys.compacted, int64(binary.BigEndian.Uint64(value)))
			}
		}
	case string(backend.Cluster):
		if string(key) == "clusterVersion" {
			db.clusterVersion = string(value)
		}
	case string(backend.Auth):
		switch string(key) {
		case "authEnabled":
			db.authEnabled = string(value) == "\x01"
		case "authRevision":
			parseUint64(value, &db.authRevision)
		}
	case string(backend.AuthUsers):
		db.users = append(db.users, [2][]byte{bytes.Clone(key), bytes.Clone(value)})
	case string(backend.AuthRoles):
		db.roles = append(db.roles, [2][]byte{bytes.Clone(key), bytes.Clone(value)})
	case string(backend.Members):
		var m apply.Member
		err := json.Unmarshal(value, &m)
		db.members[m.ID] = m
		return err == nil
	case string(backend.MembersRemoved):
		id, err := strconv.ParseUint(string(key), 16, 64)
		db.removed[id] = true
		return err == nil
	case string(backend.Alarm):
		var alarm pb.AlarmMember
		err := proto.Unmarshal(key, &alarm)
		db.alarms[alarm.GetAlarm()] = true
		return err == nil
	}
	return true
}

func (db *database) authState() (*auth.State, error) {
	imported, err := auth.ImportRecords(max(1, db.authRevision), db.authEnabled, db.users.each, db.roles.each)
	if err != nil {
		return nil, corrupt("the database cannot be converted: %v", err)
	}
	return imported.State, nil
}

func parseUint64(b []byte, to *uint64) bool {
	if len(b) == 8 {
		*to = binary.BigEndian.Uint64(b)
	}
	return len(b) == 8
}

// The supported versions are 3.oldestMinor to 3.newestMinor.
const oldestMinor, newestMinor = 4, 7

const adviceNewer = "Use a QuorumKV release that supports this version, or downgrade etcd to 3.7 first."

// minorOf returns x for the version 3.x.y, a larger number than any supported one for a later major version, and 0 for anything else.
func minorOf(version string) int {
	var major, minor int
	if n, _ := fmt.Sscanf(version, "%d.%d", &major, &minor); n < 2 || major < 3 {
		return 0
	}
	if major > 3 {
		return newestMinor + 1
	}
	return minor
}

// check refuses an unsupported version and a CORRUPT alarm. If the file is only a snapshot, with no WAL entries of the same origin, an old
// version does not matter.
func (db *database) check(onlySnapshot bool) error {
	for _, version := range []string{db.storageVersion, db.clusterVersion} {
		if minorOf(version) > newestMinor {
			return refuse(ErrVersion, adviceNewer, "the data was written by etcd %s, and the newest supported version is 3.%d", version, newestMinor)
		}
	}
	// Every cluster has the version 3.0 until its leader has reached all members.
	if minor := minorOf(db.clusterVersion); minor > 0 && minor < oldestMinor && !onlySnapshot {
		return refuse(ErrVersion, "Upgrade etcd to 3.4 first, or save a snapshot and restore it with `etcdutl snapshot restore`.",
			"the cluster version is %s, and the oldest supported version is 3.%d", db.clusterVersion, oldestMinor)
	}
	if db.alarms[pb.AlarmType_CORRUPT] {
		return errCorruptAlarm
	}
	return nil
}

var errCorruptAlarm = refuse(ErrCorrupt, "Start etcd, replace the members that `etcdctl alarm list` names, run `etcdctl alarm disarm`, "+adviceDrain,
	"the cluster has a CORRUPT alarm")
