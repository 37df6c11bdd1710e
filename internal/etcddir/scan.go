package etcddir

import (
	"errors"
	"fmt"
	"io"
	"regexp"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/env"
)

// walName matches the name of a WAL file: its sequence number and the index of its first entry.
var walName = regexp.MustCompile(`^([0-9a-f]{16})-[0-9a-f]{16}\.wal$`)

// openLog opens and scans all WAL files.
func openLog(dir env.FS) (*raftLog, error) {
	l := new(raftLog)
	err := l.openFiles(dir)
	if err == nil {
		err = l.scan()
	}
	if err != nil {
		return nil, errors.Join(err, l.close())
	}
	return l, nil
}

func (l *raftLog) openFiles(dir env.FS) error {
	names, err := dir.List(".")
	if err != nil {
		return fmt.Errorf("list etcd's WAL files: %w", err)
	}
	var previous uint64
	for _, name := range names {
		match := walName.FindStringSubmatch(name)
		if match == nil {
			continue
		}
		sequence, _ := strconv.ParseUint(match[1], 16, 64) // 16 digits always fit
		if len(l.files) > 0 && sequence != previous+1 {
			return corrupt("WAL file %s does not follow %s", name, l.files[len(l.files)-1].name)
		}
		previous = sequence
		file, size, err := openFile(dir, name)
		if err != nil {
			return fmt.Errorf("open etcd's WAL: %w", err)
		}
		l.files = append(l.files, &walFile{name, size, file})
	}
	if len(l.files) == 0 {
		return corrupt("there is no WAL file")
	}
	return nil
}

func openFile(dir env.FS, name string) (env.File, int64, error) {
	file, err := dir.Open(name)
	if err != nil {
		return nil, 0, err
	}
	size, err := file.Size()
	if err != nil {
		return nil, 0, errors.Join(err, file.Close())
	}
	return file, size, nil
}

// scan verifies all records, and builds the index of the entries.
func (l *raftLog) scan() error {
	var crc uint32
	for i, file := range l.files {
		r := newFrameReader(cursor{file: file})
		first, err := r.next()
		switch {
		case errors.Is(err, io.EOF), err == nil && first.kind != recordChecksum:
			return corrupt("WAL file %s does not begin with a checksum record", file.name)
		case err == nil && i > 0 && r.crc != crc:
			return corrupt("WAL file %s does not continue the checksum of %s", file.name, l.files[i-1].name)
		case err == nil:
			err = l.scanRecords(r)
		}
		var bad *badFrame
		switch {
		case !errors.As(err, &bad):
			if err != nil {
				return err
			}
		case bad.torn && i == len(l.files)-1 && bad.at.offset > 0: // etcd syncs the first records before it names the file
			l.tornTail = bad
		default:
			return corrupt("%v", bad)
		}
		crc = r.crc
	}
	if l.memberID == 0 {
		return corrupt("the WAL does not name its member")
	}
	return nil
}

func (l *raftLog) scanRecords(r *frameReader) error {
	for {
		at := r.cursor
		rec, err := r.next()
		if errors.Is(err, io.EOF) {
			return nil
		}
		if err != nil {
			return err
		}
		var problem string
		switch rec.kind {
		case recordEntry:
			problem = l.takeEntry(rec.data, at)
		case recordHardState:
			problem = l.takeHardState(rec.data)
		case recordSnapshot:
			problem = l.takeSnapshot(rec.data)
		case recordMetadata:
			problem = l.takeMetadata(rec.data)
		default:
			problem = fmt.Sprintf("a record of unexpected type %d", rec.kind)
		}
		if problem != "" {
			return &badFrame{at: at, reason: problem}
		}
	}
}

// The checksum does not cover a record's type, so the following methods also check that the content is plausible. Each returns what is
// wrong with the record, or "".

func (l *raftLog) takeEntry(data []byte, at cursor) string {
	e, ok := parseEntry(data)
	switch {
	case !ok:
		return "a malformed entry"
	case e.Index <= l.commit:
		return fmt.Sprintf("a second version of the committed entry %d", e.Index)
	}
	l.append(e, at, len(data))
	return ""
}

func (l *raftLog) takeHardState(data []byte) string {
	var state raftpb.HardState
	if proto.Unmarshal(data, &state) != nil || len(state.ProtoReflect().GetUnknown()) > 0 || state.GetTerm() < l.term {
		return "an invalid hard state"
	}
	l.term, l.commit = state.GetTerm(), max(l.commit, state.GetCommit())
	return ""
}

func (l *raftLog) takeSnapshot(data []byte) string {
	var s snapshot
	valid := true
	wellFormed := eachField(data, func(number protowire.Number, value uint64, data []byte) {
		switch number {
		case 1:
			s.Index = value
		case 2:
			s.Term = value
		case 3:
			s.conf = new(raftpb.ConfState)
			valid = valid && data != nil && proto.Unmarshal(data, s.conf) == nil
		default:
			valid = false
		}
	})
	if !wellFormed || !valid {
		return "a malformed snapshot record"
	}
	// A snapshot is committed, so an entry that contradicts it is obsolete, and so are all later entries.
	if r := l.runOf(s.Index); r != nil && r.term != s.Term {
		l.truncate(s.Index)
	}
	l.snapshots = append(l.snapshots, s)
	return ""
}

func (l *raftLog) takeMetadata(data []byte) string {
	var m pb.Metadata
	if proto.Unmarshal(data, &m) != nil {
		return "malformed metadata"
	}
	if l.memberID != 0 && (m.GetNodeID() != l.memberID || m.GetClusterID() != l.clusterID) {
		return "the metadata of another member"
	}
	l.memberID, l.clusterID = m.GetNodeID(), m.GetClusterID()
	return ""
}
