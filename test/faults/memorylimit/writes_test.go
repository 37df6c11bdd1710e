package memorylimit

import (
	"context"
	"crypto/rand"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
)

// smallPut sends a transaction through the Raft log, and changes no key of a data set.
var smallPut = &pb.RequestOp{Request: &pb.RequestOp_RequestPut{RequestPut: &pb.PutRequest{Key: []byte("other")}}}

func compareInWrite(times int, compare *pb.Compare) func(*session) {
	txn := &pb.TxnRequest{Compare: slices.Repeat([]*pb.Compare{compare}, times), Success: []*pb.RequestOp{smallPut}}
	return repeat(1, 1, func(int) *pb.TxnRequest { return txn })
}

func listInWrite(keys int) func(*session) {
	read := &pb.RequestOp{Request: &pb.RequestOp_RequestRange{RequestRange: &pb.RangeRequest{Key: key(0), RangeEnd: key(keys)}}}
	return repeat(1, 1, func(int) *pb.TxnRequest { return &pb.TxnRequest{Success: []*pb.RequestOp{smallPut, read}} })
}

// deleteRange deletes the keys from key(from) up to key(to), exclusive, all of which must exist.
func (s *session) deleteRange(from, to int, prevKV bool) error {
	r, err := s.DeleteRange(s.ctx, &pb.DeleteRangeRequest{Key: key(from), RangeEnd: key(to), PrevKv: prevKV})
	if err != nil {
		return err
	}
	return wantCount("deleted keys", int(r.Deleted), to-from)
}

func deleteKeys(keys int) func(*session) {
	return func(s *session) { s.writes(func(record func(error)) { record(s.deleteRange(0, keys, false)) }) }
}

func deleteWithPrevKV(keys int) func(*session) {
	return func(s *session) { s.writes(func(record func(error)) { record(s.deleteRange(0, keys, true)) }) }
}

// repeat sends the transaction of each client a number of times, and records the outcomes.
func repeat(clients, times int, txn func(client int) *pb.TxnRequest) func(*session) {
	return func(s *session) {
		s.writes(func(record func(error)) {
			s.start(clients, func(i int, c client) {
				for range times {
					record(c.commit(s.ctx, txn(i)))
				}
			})()
		})
	}
}

// putLargeValues writes more than a member's memory to the Raft log, or values that take next to nothing there and expand to as much.
func putLargeValues(clients, times int, compressible bool) func(*session) {
	value := make([]byte, maxTxnBytes)
	if !compressible {
		rand.Read(value)
	}
	return repeat(clients, times, func(i int) *pb.TxnRequest { return puts(i, i+1, &pb.PutRequest{Value: value}) })
}

// putIgnoringValues sends small transactions that each store many large values again.
func putIgnoringValues(clients, times int) func(*session) {
	return repeat(clients, times, func(int) *pb.TxnRequest { return puts(0, maxTxnOps, &pb.PutRequest{IgnoreValue: true}) })
}

// touchKeys sends plain puts that each store the value of one of the keys again.
func touchKeys(clients, times, keys int) func(*session) {
	return func(s *session) {
		s.writes(func(record func(error)) {
			s.start(clients, func(i int, c client) {
				for range times {
					_, err := c.Put(s.ctx, &pb.PutRequest{Key: key(i % keys), IgnoreValue: true})
					record(err)
				}
			})()
		})
	}
}

// churn writes new keys in each round, deletes them and compacts.
func churn(rounds, keys int) func(*session) {
	return func(s *session) {
		for round := range rounds {
			s.write(round*keys, (round+1)*keys, &pb.PutRequest{Value: []byte("v")})
			s.writes(func(record func(error)) { record(s.deleteRange(round*keys, (round+1)*keys, false)) })
			_, err := s.Compact(s.ctx, &pb.CompactionRequest{Revision: s.revision(), Physical: true})
			s.outcome.record(err)
		}
	}
}

// sustainWrites overwrites the same keys at full speed, until the history has been compacted a number of times.
func sustainWrites(clients, valueSize, compactions int) func(*session) {
	return func(s *session) {
		s.writes(func(record func(error)) {
			writing, stop := context.WithCancel(s.ctx)
			wait := s.start(clients, func(i int, c client) {
				txn := puts(i*maxTxnOps, (i+1)*maxTxnOps, &pb.PutRequest{Value: make([]byte, valueSize)})
				for writing.Err() == nil {
					err := c.commit(s.ctx, txn)
					if record(err); err != nil {
						backOff(writing)
					}
				}
			})
			defer wait()
			defer stop()
			s.compactEvery(5*time.Second, compactions)
		})
	}
}

func (s *session) compactEvery(interval time.Duration, times int) {
	var compacted int64
	for range ticks(s.ctx, interval) {
		if revision := s.revision(); revision > compacted {
			if _, err := s.Compact(s.ctx, &pb.CompactionRequest{Revision: revision}); !isServerTimeout(err) {
				s.must(err)
			}
			compacted = revision
		}
		if times--; times == 0 {
			return
		}
	}
}
