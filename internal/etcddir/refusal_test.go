package etcddir_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/etcddir"
)

func checkRefusal(t *testing.T, err, reason error, text string) {
	t.Helper()
	if !errors.Is(err, reason) || !isRefusal(err) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v\nwant %q with %q and advice", err, reason, text)
	}
}

func TestRefusals(t *testing.T) {
	for _, test := range []struct {
		name   string
		reason error
		text   string
		build  func(f *fake)
	}{
		{"no WAL file", etcddir.ErrCorrupt, "no WAL file", func(f *fake) { f.wals[0] = nil }},
		{"missing file", etcddir.ErrCorrupt, "does not follow", func(f *fake) { f.cut(); f.cut(); f.wals[1] = nil }},
		{"empty last file", etcddir.ErrCorrupt, "does not begin", func(f *fake) { f.wals = append(f.wals, make([]byte, 4096)) }},
		{"missing first file", etcddir.ErrCorrupt, "lacks entry 1", func(f *fake) { f.cut(); f.put("a"); f.wals[0] = nil }},
		{"records missing at the end of an earlier file", etcddir.ErrCorrupt, "does not continue the checksum", func(f *fake) {
			size := len(*f.tail())
			f.put("a")
			f.cut()
			f.wals[0] = f.wals[0][:size]
		}},
		{"torn record in an earlier file", etcddir.ErrCorrupt, "truncated record", func(f *fake) {
			f.put("a")
			f.cut()
			f.wals[0] = f.wals[0][:len(f.wals[0])-8]
		}},
		{"changed byte in the last record", etcddir.ErrCorrupt, "wrong checksum", func(f *fake) {
			f.putValue("a", large)
			(*f.tail())[1000]++
		}},
		{"torn record that the database reflects", etcddir.ErrCorrupt, "committed entries 4 to 4 are lost", func(f *fake) {
			f.putValue("a", large)
			f.applied()
			clear((*f.tail())[1024:1536])
		}},
		{"commit index after the last entry", etcddir.ErrCorrupt, "entry 9 is committed", func(f *fake) { f.last = 9; f.commit() }},
		{"replaced committed entry", etcddir.ErrCorrupt, "committed entry 3", func(f *fake) { f.last--; f.put("a") }},
		{"gap", etcddir.ErrCorrupt, "lacks entry 4", func(f *fake) { f.last++; f.put("a") }},
		{"file of another member", etcddir.ErrCorrupt, "another member", func(f *fake) {
			f.record(1, f.marshal(&pb.Metadata{NodeID: new(uint64(2)), ClusterID: new(uint64(77))}))
		}},
		{"voter without URLs", etcddir.ErrCorrupt, "peer URLs of member 8", func(f *fake) { f.snapshot(3, 1, 1, 8) }},
		{"malformed member", etcddir.ErrCorrupt, "bucket members", func(f *fake) { f.db["members"]["1"] = []byte("{") }},
		{"malformed key row", etcddir.ErrCorrupt, "cannot be converted", func(f *fake) { f.db["key"]["short"] = []byte("x") }},
		{"other bbolt file", etcddir.ErrCorrupt, "lacks the key", func(f *fake) { delete(f.db, "key") }},
		{"CORRUPT alarm", etcddir.ErrCorrupt, "CORRUPT alarm", func(f *fake) { f.storeAlarm(pb.AlarmType_CORRUPT) }},
		{"CORRUPT alarm to replay", etcddir.ErrCorrupt, "CORRUPT alarm", func(f *fake) { f.alarm(pb.AlarmRequest_ACTIVATE, pb.AlarmType_CORRUPT) }},

		{"etcd 3.3", etcddir.ErrVersion, "3.3.0", func(f *fake) { f.db["cluster"]["clusterVersion"] = []byte("3.3.0") }},
		{"etcd 3.8", etcddir.ErrVersion, "3.8.0", func(f *fake) { f.db["meta"]["storageVersion"] = []byte("3.8.0") }},
		{"etcd 4", etcddir.ErrVersion, "4.0.0", func(f *fake) { f.db["cluster"]["clusterVersion"] = []byte("4.0.0") }},
		{"joint consensus", etcddir.ErrVersion, "joint", func(f *fake) { f.entry(raftpb.EntryConfChangeV2, nil) }},

		{"uncommitted change", etcddir.ErrMembership, "entry 4", func(f *fake) { f.change(raftpb.ConfChangeRemoveNode, 3, "") }},
		{"learner", etcddir.ErrMembership, "member 4 is a learner", func(f *fake) {
			f.change(raftpb.ConfChangeAddLearnerNode, 4, peerURL(4))
			f.commit()
		}},
		{"removed member", etcddir.ErrMembership, "member 1 was removed", func(f *fake) { f.change(raftpb.ConfChangeRemoveNode, 1, ""); f.commit() }},
		{"joining member", etcddir.ErrMembership, "not finished joining", func(f *fake) { f.snapshot(3, 1, 2, 3) }},

		{"database before the snapshot", etcddir.ErrReplay, "before the last snapshot", func(f *fake) {
			f.last = 100
			f.snapshot(100, 2, 1, 2, 3)
			f.commit()
		}},
		{"database after the WAL", etcddir.ErrReplay, "after the WAL's last entry", func(f *fake) { f.last++; f.applied() }},
		{"database with another entry", etcddir.ErrReplay, "term 3 in the database", func(f *fake) { f.put("a"); f.term++; f.applied() }},
		{"unknown request", etcddir.ErrReplay, "entry 4 has an unknown", func(f *fake) { f.entry(raftpb.EntryNormal, appendBytes(nil, 77, nil)) }},
		{"malformed request", etcddir.ErrReplay, "entry 4 has an unknown", func(f *fake) { f.entry(raftpb.EntryNormal, []byte{0xff}) }},
		{"NOSPACE alarm", etcddir.ErrReplay, "NOSPACE", func(f *fake) { f.storeAlarm(pb.AlarmType_NOSPACE); f.put("a") }},
		{"NOSPACE alarm to replay", etcddir.ErrReplay, "NOSPACE", func(f *fake) {
			f.alarm(pb.AlarmRequest_ACTIVATE, pb.AlarmType_NOSPACE)
			f.put("a")
		}},
		{"disarmed NOSPACE alarm", etcddir.ErrReplay, "NOSPACE", func(f *fake) {
			f.put("a")
			f.alarm(pb.AlarmRequest_DEACTIVATE, pb.AlarmType_NOSPACE)
		}},
		{"change of users", etcddir.ErrReplay, "changes users", func(f *fake) {
			f.request(&pb.InternalRaftRequest{AuthUserAdd: &pb.AuthUserAddRequest{Name: "new"}})
		}},
		{"authentication enabled", etcddir.ErrReplay, "changes users", func(f *fake) {
			f.request(&pb.InternalRaftRequest{AuthEnable: &pb.AuthEnableRequest{}})
		}},
		{"denied write", etcddir.ErrReplay, "entry 4 is a write without permission", func(f *fake) {
			f.enableAuth()
			f.putAs("app", authRevision, "other")
		}},
		{"anonymous write", etcddir.ErrReplay, "without permission", func(f *fake) { f.enableAuth(); f.put("mine") }},
		{"old auth revision", etcddir.ErrReplay, "outdated auth token", func(f *fake) { f.enableAuth(); f.putAs("root", authRevision-1, "mine") }},
		{"denied revocation", etcddir.ErrReplay, "without permission", func(f *fake) {
			f.enableAuth()
			f.db.Lease(5, 60)
			f.db.Put(&mvccpb.KeyValue{Key: []byte("other"), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: 5})
			f.request(&pb.InternalRaftRequest{
				Header: &pb.RequestHeader{Username: "app", AuthRevision: authRevision}, LeaseRevoke: &pb.LeaseRevokeRequest{ID: 5},
			})
		}},
		{"lease without a record", etcddir.ErrReplay, "missing from the database", func(f *fake) {
			f.db.Put(&mvccpb.KeyValue{Key: []byte("a"), CreateRevision: 2, ModRevision: 2, Version: 1, Lease: 5})
			f.request(&pb.InternalRaftRequest{LeaseRevoke: &pb.LeaseRevokeRequest{ID: 5}})
		}},
	} {
		t.Run(test.name, func(t *testing.T) {
			f := newFake(t)
			test.build(f)
			checkRefusal(t, takeOver(t, f.files()), test.reason, test.text)
		})
	}
}

func TestTruncatedDatabase(t *testing.T) {
	for _, size := range []int64{0, 100, 8192} {
		member := newFake(t).write()
		must(t, os.Truncate(filepath.Join(member, "snap", "db"), size))
		checkRefusal(t, takeOver(t, filesOf(t, member)), etcddir.ErrCorrupt, "database")
	}
}
