package etcddir_test

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/internal/sim/memfs"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

var (
	small      = backend.Options{MapBytes: 64 << 20, NoSync: true}
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
)

var must = testkit.Must

// readOnly returns a file system that fails every write.
func readOnly(t testing.TB, dir string) env.FS {
	t.Helper()
	r, err := env.OpenReadOnly(dir)
	must(t, err)
	t.Cleanup(func() { r.Close() })
	return r.FS
}

// filesOf returns the files of a directory "member".
func filesOf(t testing.TB, member string) etcddir.Files {
	snap := readOnly(t, filepath.Join(member, "snap"))
	return etcddir.Files{Snap: snap, DB: snap, WAL: readOnly(t, filepath.Join(member, "wal"))}
}

func open(t testing.TB, f etcddir.Files) *etcddir.Dir {
	t.Helper()
	d, err := etcddir.Open(f)
	must(t, err)
	t.Cleanup(func() { must(t, d.Close()) })
	return d
}

// converted converts a directory, and opens the result as a member would.
func converted(t testing.TB, d *etcddir.Dir) *apply.Machine {
	t.Helper()
	to := memfs.New(1, t.TempDir())
	_, err := d.Convert(to, convert.Options{Backend: small})
	must(t, err)
	cluster := founding.Cluster{ID: 99, Members: []apply.Member{{ID: 1, PeerURLs: []string{"http://a:1"}}}}
	_, err = convert.Claim(to, cluster, small)
	must(t, err)
	db, err := backend.Open(to, datadir.State, small)
	must(t, err)
	t.Cleanup(func() { db.Close() })
	m, err := apply.Open(db, cluster.ID, mvcc.Recent{})
	must(t, err)
	return m
}

// keysOf returns all keys, separated by spaces.
func keysOf(t testing.TB, m *apply.Machine) string {
	t.Helper()
	resp, err := apply.Range(m.View().KV, &pb.RangeRequest{Key: []byte{0}, RangeEnd: []byte{0}})
	must(t, err)
	var keys []string
	for _, kv := range resp.Kvs {
		keys = append(keys, string(kv.Key))
	}
	return strings.Join(keys, " ")
}

// takeOver makes the calls of a takeover, and returns the first error.
func takeOver(t testing.TB, f etcddir.Files) error {
	d, err := etcddir.Open(f)
	if err != nil {
		return err
	}
	defer d.Close()
	if err := d.CheckMembership(); err != nil {
		return err
	}
	_, err = d.Convert(memfs.New(1, t.TempDir()), convert.Options{Backend: small})
	return err
}

// isRefusal reports whether an error has one of the package's reasons, and advice.
func isRefusal(err error) bool {
	for _, reason := range []error{etcddir.ErrCorrupt, etcddir.ErrVersion, etcddir.ErrMembership, etcddir.ErrReplay, etcddir.ErrV2Keys} {
		if errors.Is(err, reason) {
			return strings.Contains(err.Error(), "\n")
		}
	}
	return false
}

// fake builds a directory of etcd that a real one is hard to bring into. It begins as member 1 of three, with the entries 1 to 3 committed
// and in the database.
type fake struct {
	t  testing.TB
	db fakesnapshot.Content
	// wals are the WAL files. A nil file is left out.
	wals       [][]byte
	crc        uint32
	term, last uint64
}

func newFake(t testing.TB) *fake {
	f := &fake{t: t, db: fakesnapshot.New(), term: 1}
	clear(f.db["members"])
	f.cut()
	f.record(5, nil)
	for id := uint64(1); id <= 3; id++ {
		f.change(raftpb.ConfChangeAddNode, id, peerURL(id))
		f.storeMember(id, peerURL(id))
	}
	f.commit()
	f.applied()
	f.term = 2
	return f
}

func peerURL(id uint64) string { return fmt.Sprintf("http://m%d:2380", id) }

func (f *fake) marshal(m proto.Message) []byte {
	b, err := proto.Marshal(m)
	must(f.t, err)
	return b
}

func appendNumber(b []byte, field protowire.Number, v uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), v)
}

func appendBytes(b []byte, field protowire.Number, v []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), v)
}

func appendFrame(file []byte, kind uint64, crc uint32, data []byte) []byte {
	record := appendNumber(appendNumber(nil, 1, kind), 2, uint64(crc))
	if data != nil {
		record = appendBytes(record, 3, data)
	}
	header, padding := uint64(len(record)), -len(record)&7
	if padding > 0 {
		header |= uint64(0x80|padding) << 56
	}
	return append(append(binary.LittleEndian.AppendUint64(file, header), record...), make([]byte, padding)...)
}

// tail is the last WAL file.
func (f *fake) tail() *[]byte { return &f.wals[len(f.wals)-1] }

func (f *fake) record(kind uint64, data []byte) {
	f.crc = crc32.Update(f.crc, castagnoli, data)
	*f.tail() = appendFrame(*f.tail(), kind, f.crc, data)
}

// cut begins a new WAL file.
func (f *fake) cut() {
	f.wals = append(f.wals, nil)
	f.record(4, nil)
	f.record(1, f.marshal(&pb.Metadata{NodeID: new(uint64(1)), ClusterID: new(uint64(77))}))
}

func (f *fake) entry(kind raftpb.EntryType, data []byte) {
	f.last++
	f.record(2, f.marshal(&raftpb.Entry{Type: &kind, Term: &f.term, Index: &f.last, Data: data}))
}

func (f *fake) request(r *pb.InternalRaftRequest) { f.entry(raftpb.EntryNormal, f.marshal(r)) }

func (f *fake) put(key string) { f.putValue(key, nil) }

func (f *fake) putValue(key string, value []byte) {
	f.request(&pb.InternalRaftRequest{Put: &pb.PutRequest{Key: []byte(key), Value: value}})
}

func (f *fake) putAs(user string, authRevision uint64, key string) {
	f.request(&pb.InternalRaftRequest{Header: &pb.RequestHeader{Username: user, AuthRevision: authRevision}, Put: &pb.PutRequest{Key: []byte(key)}})
}

func (f *fake) alarm(action pb.AlarmRequest_AlarmAction, kind pb.AlarmType) {
	f.request(&pb.InternalRaftRequest{Alarm: &pb.AlarmRequest{Action: action, MemberID: 1, Alarm: kind}})
}

func (f *fake) change(kind raftpb.ConfChangeType, id uint64, url string) {
	f.changeWith(kind, id, map[string]any{"id": id, "peerURLs": []string{url}})
}

func (f *fake) promote(id uint64) {
	f.changeWith(raftpb.ConfChangeAddNode, id, map[string]any{"id": id, "isPromote": true})
}

func (f *fake) changeWith(kind raftpb.ConfChangeType, id uint64, context map[string]any) {
	b, err := json.Marshal(context)
	must(f.t, err)
	f.entry(raftpb.EntryConfChange, f.marshal(&raftpb.ConfChange{Type: &kind, NodeId: &id, Context: b}))
}

// commit writes a hard state that commits all entries.
func (f *fake) commit() { f.record(3, f.marshal(&raftpb.HardState{Term: &f.term, Commit: &f.last})) }

// snapshot writes a snapshot record. Without voters it has no configuration, as in etcd 3.4.
func (f *fake) snapshot(index, term uint64, voters ...uint64) {
	b := appendNumber(appendNumber(nil, 1, index), 2, term)
	if len(voters) > 0 {
		b = appendBytes(b, 3, f.marshal(&raftpb.ConfState{Voters: voters}))
	}
	f.record(5, b)
}

// applied moves the database's consistent index to the last entry.
func (f *fake) applied() {
	f.db["meta"]["consistent_index"] = binary.BigEndian.AppendUint64(nil, f.last)
	f.db["meta"]["term"] = binary.BigEndian.AppendUint64(nil, f.term)
}

func (f *fake) storeMember(id uint64, url string) {
	f.db["members"][fmt.Sprintf("%x", id)] = fmt.Appendf(nil, `{"id":%d,"peerURLs":[%q]}`, id, url)
}

func (f *fake) storeAlarm(kind pb.AlarmType) {
	f.db["alarm"][string(f.marshal(&pb.AlarmMember{MemberID: 1, Alarm: kind}))] = nil
}

// authRevision is the auth revision after enableAuth.
const authRevision = 9

// enableAuth stores the users root and app. app may write the key "mine".
func (f *fake) enableAuth() {
	f.db["auth"]["authEnabled"] = []byte{1}
	f.db["auth"]["authRevision"] = binary.BigEndian.AppendUint64(nil, authRevision)
	for _, name := range []string{"root", "app"} {
		f.db["authUsers"][name] = f.marshal(&authpb.User{Name: []byte(name), Roles: []string{name}})
	}
	f.db["authRoles"]["app"] = f.marshal(&authpb.Role{
		Name: []byte("app"), KeyPermission: []*authpb.Permission{{PermType: authpb.Permission_READWRITE, Key: []byte("mine")}},
	})
}

// write writes the directory "member".
func (f *fake) write() string {
	f.t.Helper()
	member := f.t.TempDir()
	must(f.t, errors.Join(os.Mkdir(filepath.Join(member, "snap"), 0o700), os.Mkdir(filepath.Join(member, "wal"), 0o700)))
	db, err := f.db.Encode()
	must(f.t, err)
	must(f.t, os.WriteFile(filepath.Join(member, "snap", "db"), db[:len(db)-32], 0o600)) // without a snapshot's SHA-256
	for i, content := range f.wals {
		if content != nil {
			must(f.t, os.WriteFile(filepath.Join(member, "wal", walName(i)), content, 0o600))
		}
	}
	return member
}

func (f *fake) files() etcddir.Files { return filesOf(f.t, f.write()) }

func walName(sequence int) string { return fmt.Sprintf("%016x-%016x.wal", sequence, 0) }

// inMemory returns a directory with one WAL file.
func inMemory(t testing.TB, content []byte) env.FS {
	dir := memfs.New(1, "")
	file, err := dir.Create(walName(0), 0)
	must(t, err)
	_, err = file.WriteAt(content, 0)
	must(t, errors.Join(err, file.Close()))
	return dir
}
