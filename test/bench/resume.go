package main

import (
	"context"
	"fmt"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// resumeRows measure 200 watch streams that resume together, 100,000 changes behind. Most changes are to other keys.
var resumeRows = []row{
	resumption{keys: 1000, events: 10, run: 1}.row("resume-small", "10 events in 1,000 keys"),
	resumption{keys: 140_000, events: 10, run: 1}.row("resume-large", "10 events in 140,000 keys"),
	resumption{keys: 1000, events: 10, run: 1, compacted: true}.row("resume-compact", "10 events, from the compact revision"),
	resumption{keys: 1000, events: 2000, run: 1}.row("resume-events", "2,000 events in transactions with other keys"),
	resumption{keys: 1000, events: 20_000, run: resumeTxnPuts}.row("resume-busy", "20,000 events in transactions of their own"),
}

const resumeStreams, resumeChanges, resumeTxnPuts = 200, 100_000, 100

// resumption describes the watched prefix at full size.
type resumption struct {
	keys, events int
	run          int // consecutive changes in the prefix
	compacted    bool
}

func (r resumption) row(name, what string) row {
	return row{name: name, what: "200 watches resume: " + what, fresh: true, nodes: 1, most: largeRounds, measure: r.measure,
		lines: []line{lower("Server CPU", totalCPU, seconds, 1)}}
}

func (r resumption) measure(t *turn) sample {
	scaled := func(n int) int { return n * t.size.keys / fullSize.keys }
	prefix, keys := t.row+"/", scaled(r.keys)
	watched, other := keysUnder(prefix), keysUnder("other/")
	t.writeKeys(watched, 0, keys, nil, 0)
	t.writeKeys(other, 0, 1, nil, 0)
	from := t.s.cluster.Revision(0)
	if r.compacted {
		t.compactPhysically()
	}
	var value []byte // compressible
	for len(value) < 1000 {
		value = fmt.Appendf(value, `{"name":"%x","protocol":"TCP","ready":true},`, randomValue(5))
	}
	conn, txn, events := t.s.pool(1)[0], &pb.TxnRequest{}, 0
	for i := range scaled(resumeChanges) {
		put := &pb.PutRequest{Key: other(i % 5000), Value: value}
		if i/r.run%(resumeChanges/r.events) == 1 {
			put = &pb.PutRequest{Key: watched(events % max(keys, resumeTxnPuts)), Value: value[:100]}
			events++
		}
		if txn.Success = append(txn.Success, &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: put}}); len(txn.Success) == resumeTxnPuts {
			t.check("write the history", insist(t.ctx, conn, txnMethod, encode(txn)))
			txn.Reset()
		}
	}
	streams := t.size.clients(resumeStreams)
	w := t.watch(streams, streams, "idle/", nil)
	defer w.close()
	t.wait(t.size.settle)
	request := encode(&pb.WatchRequest{RequestUnion: &pb.WatchRequest_CreateRequest{CreateRequest: &pb.WatchCreateRequest{
		Key: []byte(prefix), RangeEnd: []byte(prefix + "\xff"), StartRevision: from}}})
	ctx, cancel := context.WithTimeout(t.ctx, t.size.timeout)
	defer cancel()
	cpu := t.s.cpu()
	for _, s := range w.streams {
		t.check("resume a watch", s.Send(request))
	}
	t.check("receive the events", w.await(ctx, &w.delivered, int64(streams*events)))
	return sample{totalCPU: (t.s.cpu() - cpu).Seconds()}
}
