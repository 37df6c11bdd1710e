package ui

import (
	"bytes"
	"cmp"
	"context"
	"net/http"
	"slices"

	"go.etcd.io/etcd/api/v3/authpb"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/mvccpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/kubeobject"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// Keys are shown as a tree: what follows a slash is in the folder before it. The store knows no folders, so a list skips from one to the
// next. Reads are this member's own, which work without a majority.

const (
	listedKeys    = 1000   // in one answer
	listedFolders = 200    // for each, the store is asked for the next, and how many keys are in it
	searchedKeys  = 50_000 // for one response to a search
	shownVersions = 20
)

// Range is a key range.
type Range = uiapi.Range

func (u *UI) serveKeys(w http.ResponseWriter, r *http.Request) {
	var q uiapi.ListRequest
	if !receive(w, r, &q, bodyLimit) {
		return
	}
	ctx := u.Caller(r)
	list := u.list
	if len(q.Contains) > 0 {
		list = u.search
	}
	l, err := list(ctx, q)
	if err == nil && q.Sizes && len(q.Contains) == 0 {
		u.measure(ctx, q, l)
	}
	if status.Code(err) == codes.PermissionDenied && len(q.Folder)+len(q.Within.First) == 0 {
		if len(q.Contains) > 0 {
			err = status.Error(codes.PermissionDenied, "This user may not read all keys. Open a folder, and search there.")
		} else {
			l, err = u.places(ctx)
		}
	}
	if err != nil {
		refuse(w, err)
		return
	}
	reply(w, l)
}

// bounds returns the key range that remains for a request. An empty end is the end of the key space.
func bounds(q uiapi.ListRequest) (from, end []byte) {
	return slices.MaxFunc([][]byte{q.Folder, q.Within.First, q.From, {0}}, bytes.Compare), earlier(endOf(q.Folder), q.Within.End)
}

// search reads names only, and a bounded number of them for each request.
func (u *UI) search(ctx context.Context, q uiapi.ListRequest) (l uiapi.Listing, err error) {
	kv := pb.NewKVClient(u.Calls)
	from, end := bounds(q)
	l.Entries = []uiapi.Entry{}
	for read := 0; read < searchedKeys && len(l.Entries) < listedKeys; read += listedKeys {
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: orAll(end), Limit: listedKeys, KeysOnly: true, Serializable: true})
		if err != nil {
			return l, err
		}
		for _, k := range r.GetKvs() {
			if bytes.Contains(k.GetKey()[len(q.Folder):], q.Contains) {
				l.Entries = append(l.Entries, uiapi.Entry{Key: k.GetKey()})
			}
		}
		if !r.GetMore() {
			return l, nil
		}
		from = append(slices.Clone(r.GetKvs()[len(r.GetKvs())-1].GetKey()), 0)
	}
	l.Next = from
	return l, nil
}

func (u *UI) list(ctx context.Context, q uiapi.ListRequest) (l uiapi.Listing, err error) {
	kv := pb.NewKVClient(u.Calls)
	from, end := bounds(q)
	l.Entries = []uiapi.Entry{}
	folders := 0
	for {
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: from, RangeEnd: orAll(end), Limit: listedKeys, KeysOnly: true, Serializable: true})
		if err != nil {
			return l, err
		}
		var skip []byte // the folder that was entered last
		for _, k := range r.GetKvs() {
			if skip != nil && bytes.HasPrefix(k.GetKey(), skip) {
				continue
			}
			if len(l.Entries) == listedKeys || folders == listedFolders {
				l.Next = from
				return l, nil
			}
			from, skip = append(slices.Clone(k.GetKey()), 0), nil
			e := uiapi.Entry{Key: k.GetKey()}
			if name := folderOf(k.GetKey(), len(q.Folder)); name != nil {
				if e, err = u.folder(ctx, kv, name, q.Within); err != nil {
					return l, err
				}
				folders++
				from, skip = endOf(name), name
			}
			l.Entries = append(l.Entries, e)
		}
		if !r.GetMore() || from == nil || len(end) > 0 && bytes.Compare(from, end) >= 0 {
			return l, nil
		}
	}
}

func (u *UI) folder(ctx context.Context, kv pb.KVClient, name []byte, within Range) (uiapi.Entry, error) {
	first := slices.MaxFunc([][]byte{name, within.First}, bytes.Compare)
	r, err := kv.Range(ctx, &pb.RangeRequest{Key: first, RangeEnd: orAll(earlier(endOf(name), within.End)), CountOnly: true, Serializable: true})
	return uiapi.Entry{Key: name, Folder: true, Count: r.GetCount()}, err
}

// folderOf returns the part of a key up to the first slash behind the folder that it is looked at in, or nil. A slash at the beginning of a name
// belongs to it.
func folderOf(key []byte, in int) []byte {
	if len(key) <= in+1 {
		return nil
	}
	if i := bytes.IndexByte(key[in+1:], '/'); i >= 0 {
		return key[:in+1+i+1]
	}
	return nil
}

// endOf returns the first key that does not begin with prefix, or nil if there is none.
func endOf(prefix []byte) []byte {
	for i := len(prefix) - 1; i >= 0; i-- {
		if prefix[i] < 0xff {
			end := slices.Clone(prefix[:i+1])
			end[i]++
			return end
		}
	}
	return nil
}

// earlier returns the smaller of two ends, of which nil is the largest.
func earlier(a, b []byte) []byte {
	if len(a) == 0 || len(b) > 0 && bytes.Compare(b, a) < 0 {
		return b
	}
	return a
}

// orAll is an end as the API has it.
func orAll(end []byte) []byte {
	if len(end) == 0 {
		return []byte{0}
	}
	return end
}

// places lists what a user may read who may not read everything.
func (u *UI) places(ctx context.Context) (l uiapi.Listing, err error) {
	user, err := u.Permit(ctx)
	if err != nil {
		return l, err
	}
	users := pb.NewAuthClient(u.Calls)
	who, err := users.UserGet(ctx, &pb.AuthUserGetRequest{Name: user})
	if err != nil {
		return l, err
	}
	l.Entries = []uiapi.Entry{}
	for _, name := range who.GetRoles() {
		role, err := users.RoleGet(ctx, &pb.AuthRoleGetRequest{Role: name})
		if err != nil {
			return l, err
		}
		for _, p := range role.GetPerm() {
			if p.GetPermType() == authpb.WRITE {
				continue
			}
			e := uiapi.Entry{Key: p.GetKey()}
			if len(p.GetRangeEnd()) > 0 {
				e.Folder, e.Within = true, &Range{First: p.GetKey(), End: p.GetRangeEnd()}
				if bytes.Equal(p.GetRangeEnd(), []byte{0}) {
					e.Within.End = nil
				}
				r, err := pb.NewKVClient(u.Calls).Range(ctx, &pb.RangeRequest{
					Key: p.GetKey(), RangeEnd: p.GetRangeEnd(), CountOnly: true, Serializable: true,
				})
				if err != nil {
					return l, err
				}
				e.Count = r.GetCount()
			}
			l.Entries = append(l.Entries, e)
		}
	}
	// Of ranges that begin with the same key the longest stays, which has the keys of the others.
	slices.SortFunc(l.Entries, func(a, b uiapi.Entry) int {
		return cmp.Or(bytes.Compare(a.Key, b.Key), compareReach(b.Within, a.Within))
	})
	l.Entries = slices.CompactFunc(l.Entries, func(a, b uiapi.Entry) bool { return bytes.Equal(a.Key, b.Key) && a.Folder == b.Folder })
	return l, nil
}

// compareReach orders ranges by their ends. nil is a single key, and less than any range.
func compareReach(a, b *Range) int {
	kind := func(r *Range) int {
		switch {
		case r == nil:
			return 0
		case len(r.End) > 0:
			return 1
		}
		return 2
	}
	if kind(a) != 1 || kind(b) != 1 {
		return kind(a) - kind(b)
	}
	return bytes.Compare(a.End, b.End)
}

// serveHistory goes back from one version of a key to the one before, until it was created.
func (u *UI) serveHistory(w http.ResponseWriter, r *http.Request) {
	var q uiapi.HistoryRequest
	if !receive(w, r, &q, bodyLimit) {
		return
	}
	ctx, kv := u.Caller(r), pb.NewKVClient(u.Calls)
	h := uiapi.History{Versions: []uiapi.KeyVersion{}, More: q.Revision}
	for size := 0; len(h.Versions) < shownVersions && size < mostHistoryBytes; {
		r, err := kv.Range(ctx, &pb.RangeRequest{Key: q.Key, Revision: h.More, Serializable: true})
		if len(h.Versions) > 0 && status.Code(err) == codes.OutOfRange { // compacted
			h.More, h.Lost = 0, true
			break
		}
		if err != nil {
			refuse(w, err)
			return
		}
		if len(r.GetKvs()) == 0 {
			h.More = 0
			break
		}
		k := r.GetKvs()[0]
		v := versionOf(k)
		if q.Decode {
			u.decode(&v)
		}
		h.Versions = append(h.Versions, v)
		size += len(v.Value) + len(v.YAML) + len(v.Redacted)
		if h.More = k.GetModRevision() - 1; k.GetVersion() == 1 {
			h.More = 0
			break
		}
	}
	reply(w, h)
}

// mostHistoryBytes is after how many bytes of values an answer ends.
const mostHistoryBytes = 1 << 20

func versionOf(k *mvccpb.KeyValue) uiapi.KeyVersion {
	v := uiapi.KeyVersion{Revision: k.GetModRevision(), Created: k.GetCreateRevision(), Version: k.GetVersion(), Value: k.GetValue()}
	if k.GetLease() != 0 {
		v.Lease = hexLease(k.GetLease())
	}
	return v
}

// decode renders a Kubernetes object. It handles one value at a time, which bounds the CPU and memory that browsers can take.
func (u *UI) decode(v *uiapi.KeyVersion) {
	u.decoding.Lock()
	defer u.decoding.Unlock()
	v.YAML = kubeobject.YAML(v.Value, false)
	if kubeobject.IsSecret(v.Value) {
		v.Redacted = cmp.Or(kubeobject.YAML(v.Value, true), kubeobject.Hidden)
	}
}
