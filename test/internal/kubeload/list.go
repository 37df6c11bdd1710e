package kubeload

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/test/bench/h2"
)

// List reads all objects of some kinds from the member at addr, as an API server does when it starts, and returns the bytes of their values.
// It starts a kind again if a compaction overtakes it.
func List(ctx context.Context, addr string, of ...Kind) (total int64, err error) {
	for _, kind := range of {
		var size int64
		for again := true; again; again = errors.Is(rpctypes.Error(err), rpctypes.ErrCompacted) {
			size = 0
			err = list(ctx, addr, kind, func(kv keyValue) { size += int64(len(kv.value)) })
		}
		if err != nil {
			return 0, fmt.Errorf("list %s: %w", kinds[kind].prefix, err)
		}
		total += size
	}
	return total, nil
}

// list reads the keys of a kind in pages, all at the revision of the first page.
func list(ctx context.Context, addr string, kind Kind, visit func(keyValue)) error {
	conn := h2.New(addr, nil)
	defer conn.Close()
	request := &pb.RangeRequest{Limit: kinds[kind].page}
	request.Key, request.RangeEnd = kind.keyRange()
	var last []byte
	var listed, count int64
	ordered := true
	p := page{more: true, visit: func(kv keyValue) {
		ordered = ordered && bytes.Compare(last, kv.key) < 0
		last = append(last[:0], kv.key...)
		listed++
		visit(kv)
	}}
	for p.more {
		if err := conn.Invoke(ctx, rangeMethod, encode(nil, request), &p); err != nil {
			return err
		}
		if request.Revision == 0 {
			request.Revision, count = p.revision, p.count
		}
		request.Key = append(bytes.Clone(last), 0)
	}
	if !ordered || listed != count {
		return fmt.Errorf("the pages have %d keys (in order: %v), but the first page counted %d", listed, ordered, count)
	}
	return nil
}

// CheckKeys reads all objects from the member at addr, and returns how many are missing, unexpected or different from their last
// acknowledged write. It skips objects whose last write failed. Call it after Stop.
func (l *Load) CheckKeys(ctx context.Context, addr string) (wrong int, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[name]bool{}
	for kind := range kindCount {
		err := list(ctx, addr, kind, func(kv keyValue) {
			id, _ := strconv.Atoi(string(kv.key[bytes.LastIndexByte(kv.key, '-')+1:])) // a foreign key fails the comparison below
			n := name{kind, id}
			o := l.objects[n]
			if o == nil || !bytes.Equal(kv.key, n.key()) {
				wrong++
				return
			}
			found[n] = true
			if !o.uncertain && o.stored != kv.stored() {
				wrong++
			}
		})
		if err != nil {
			return 0, fmt.Errorf("list %s: %w", kinds[kind].prefix, err)
		}
	}
	for n, o := range l.objects {
		if !found[n] && !o.uncertain && o.revision != 0 {
			wrong++
		}
	}
	return wrong, nil
}
