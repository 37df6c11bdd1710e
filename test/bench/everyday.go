package main

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/concurrency"
)

// The everyday rows time ordinary operations with etcd's Go client on a nearly idle cluster (everydaystore.go).

// listTarget is the ratio to etcd's time that is asked of lists. Other operations must not be slower than on etcd.
const listTarget = 0.7

// operation is the work of an everyday row.
type operation struct {
	name, what string
	target     float64
	run        func(*everydayStore)
	prepare    func(*everydayStore) // not timed; may be nil
}

// everydayRows form two groups, each with its own clusters, because the second group compacts the history that the first one reads.
var everydayRows = append(rowsOfOperations(
	operation{"list-100-keys", "500 lists of 100 keys", listTarget, lists(1, 500, fewPrefix), nil},
	operation{"list-2000-keys", "200 lists of 2,000 keys", listTarget, lists(1, 200, servicePrefix), nil},
	operation{"list-2000-keys-20-clients", "400 lists of 2,000 keys by 20 clients", listTarget, lists(20, 400, servicePrefix), nil},
	operation{"list-pods-by-500", "3 lists of all pods in pages of 500", listTarget, repeat(3, pages(500)), nil},
	operation{"list-pods-by-10000", "3 lists of all pods in pages of 10,000", listTarget, repeat(3, pages(10_000)), nil},
	operation{"list-keys-only", "20 lists of the pods' keys", listTarget, lists(1, 20, podPrefix, clientv3.WithKeysOnly()), nil},
	operation{"list-sorted", "100 lists of 2,000 keys, newest first", listTarget,
		lists(1, 100, servicePrefix, clientv3.WithSort(clientv3.SortByModRevision, clientv3.SortDescend)), nil},
	operation{"first-created", "200 reads of the oldest of 2,000 keys", 1, lists(1, 200, servicePrefix, clientv3.WithFirstCreate()...), nil},
	operation{"count", "200 counts of the pods", 1, lists(1, 200, podPrefix, clientv3.WithCountOnly()), nil},
	operation{"get-1MiB", "200 reads of a 1 MiB value", 1, repeat(200, getLarge), nil},
	operation{"watch-history", "A watch that replays the creation of all pods", 1, watchHistory, nil},
	operation{"watch-create", "500 watches, opened and closed", 1, repeat(500, createWatch), nil},
	operation{"lease", "100 leases, granted, queried and revoked", 1, repeat(100, leaseLifetime), nil},
	operation{"keep-alive-once", "500 single keep-alives", 1, keepAliveOnce, nil},
	operation{"mutex", "20 clients take a mutex 10 times each", 1, contendForMutex, nil},
	operation{"connect", "100 new clients read one key", 1, repeat(100, connectAndGet), nil},
	operation{"status", "100 calls of Status and MemberList", 1, repeat(100, statusAndMembers), nil},
	operation{"json-list", "30 lists of 2,000 keys as JSON", 0.9, repeat(30, listAsJSON), nil},
	operation{"metrics", "50 scrapes of /metrics", 1, repeat(50, func(s *everydayStore) { s.http("/metrics", "") }), nil},
	operation{"hashkv", "2 calls of HashKV", 0.8, repeat(2, hashKV), nil},
	operation{"snapshot", "A snapshot", 1, readSnapshot, nil},
), rowsOfOperations(
	operation{"put-1MiB", "20 puts of 1 MiB", 1, repeat(20, (*everydayStore).putLarge), nil},
	operation{"bulk-load", "20,000 keys in transactions of 100 puts", 1, bulkLoad, nil},
	operation{"delete", "A delete of 20,000 keys", 1, bulkDelete, bulkLoad},
	operation{"compact", "A physical compaction of about 100,000 revisions", 1, compactPhysically, func(s *everydayStore) { bulkLoad(s); bulkLoad(s) }},
	operation{"defragment", "A defragmentation of one member", 1.5, defragmentFirst, nil}, // the member keeps serving
)...)

// everydayVariant is another kind of cluster for some of the everyday rows.
type everydayVariant struct {
	suffix, what string
	nodes        int
	tls          bool // with authentication
}

var everydayVariants = []everydayVariant{{suffix: "-5", what: "five members", nodes: 5}, {suffix: "-secure", what: "mTLS", tls: true}}

// variedOperations are the operations in which QuorumKV has been slower than etcd in some variant. All are in the first group.
var variedOperations = []string{
	"op-list-pods-by-500", "op-list-pods-by-10000", "op-json-list", "op-watch-create", "op-keep-alive-once", "op-connect", "op-status",
	"op-metrics", "op-hashkv",
}

// variantRows repeat variedOperations in each variant.
var variantRows = func() (rows []row) {
	for _, v := range everydayVariants {
		for _, r := range everydayRows {
			if slices.Contains(variedOperations, r.name) {
				r.name, r.what, r.nodes, r.tls = r.name+v.suffix, r.what+", with "+v.what, v.nodes, v.tls
				r.with = variedOperations[0] + v.suffix
				rows = append(rows, r)
			}
		}
	}
	return rows
}()

func rowsOfOperations(group ...operation) (rows []row) {
	const prefix = "op-"
	for _, op := range group {
		rows = append(rows, row{
			name: prefix + op.name, what: op.what, with: prefix + group[0].name, everyday: true,
			measure: op.measure, lines: []line{lower("Time", operationTime, seconds, op.target)},
		})
	}
	return rows
}

func repeat(n int, f func(*everydayStore)) func(*everydayStore) {
	return func(s *everydayStore) { s.parallel(1, s.scaled(n), func(int) { f(s) }) }
}

func lists(clients, n int, prefix string, options ...clientv3.OpOption) func(*everydayStore) {
	options = append(options, clientv3.WithPrefix())
	return func(s *everydayStore) {
		s.parallel(clients, s.scaled(n), func(int) { s.must(s.Get(s.ctx, prefix, options...)) })
	}
}

// pages lists the pods as a Kubernetes API server does.
func pages(limit int64) func(*everydayStore) {
	return func(s *everydayStore) {
		end, revision := clientv3.GetPrefixRangeEnd(podPrefix), int64(0)
		for key, more := podPrefix, true; more; {
			page, err := s.Get(s.ctx, key, clientv3.WithRange(end), clientv3.WithLimit(limit), clientv3.WithRev(revision))
			if !s.must(nil, err) {
				return
			}
			if revision == 0 {
				revision = page.Header.Revision
			}
			key, more = string(page.Kvs[len(page.Kvs)-1].Key)+"\x00", page.More
		}
	}
}

func getLarge(s *everydayStore) { s.must(s.Get(s.ctx, largeValueKey)) }

func watchHistory(s *everydayStore) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	events := 0
	for response := range s.Watch(ctx, podPrefix, clientv3.WithPrefix(), clientv3.WithRev(s.firstRevision)) {
		if events += len(response.Events); !s.must(nil, response.Err()) || events >= s.scaled(pods) {
			return
		}
	}
	s.must(nil, fmt.Errorf("the watch ended after %d events", events))
}

func createWatch(s *everydayStore) {
	ctx, cancel := context.WithCancel(s.ctx)
	defer cancel()
	if response := <-s.Watch(ctx, "unchanged", clientv3.WithCreatedNotify()); !response.Created {
		s.must(nil, fmt.Errorf("the watch was not created: %w", response.Err()))
	}
}

func leaseLifetime(s *everydayStore) {
	if lease, err := s.Grant(s.ctx, 60); s.must(nil, err) {
		s.must(s.TimeToLive(s.ctx, lease.ID))
		s.must(s.Revoke(s.ctx, lease.ID))
	}
}

func keepAliveOnce(s *everydayStore) {
	if lease, err := s.Grant(s.ctx, 600); s.must(nil, err) {
		s.parallel(1, s.scaled(500), func(int) { s.must(s.KeepAliveOnce(s.ctx, lease.ID)) })
	}
}

func contendForMutex(s *everydayStore) {
	const clients = 20
	s.parallel(clients, clients, func(int) {
		session, err := concurrency.NewSession(s.Client)
		if !s.must(nil, err) {
			return
		}
		defer session.Close()
		mutex := concurrency.NewMutex(session, "mutex")
		for range s.scaled(10) {
			s.must(nil, mutex.Lock(s.ctx))
			s.must(nil, mutex.Unlock(s.ctx))
		}
	})
}

func connectAndGet(s *everydayStore) {
	if client, err := clientv3.New(s.config); s.must(nil, err) {
		defer client.Close()
		s.must(client.Get(s.ctx, "any"))
	}
}

func statusAndMembers(s *everydayStore) {
	s.must(s.Status(s.ctx, s.config.Endpoints[0]))
	s.must(s.MemberList(s.ctx))
}

func listAsJSON(s *everydayStore) {
	s.http("/v3/kv/range", `{"key":"c2VydmljZXMv","range_end":"c2VydmljZXMw"}`)
}

func hashKV(s *everydayStore) { s.must(s.HashKV(s.ctx, s.config.Endpoints[0], 0)) }

func readSnapshot(s *everydayStore) {
	if response, err := s.SnapshotWithVersion(s.ctx); s.must(nil, err) {
		defer response.Snapshot.Close()
		s.must(io.Copy(io.Discard, response.Snapshot))
	}
}

func bulkLoad(s *everydayStore) { s.fill(bulkPrefix, s.scaled(20_000), smallValueBytes) }

func bulkDelete(s *everydayStore) { s.must(s.Delete(s.ctx, bulkPrefix, clientv3.WithPrefix())) }

func compactPhysically(s *everydayStore) {
	s.must(s.Compact(s.ctx, s.revision(), clientv3.WithCompactPhysical()))
}

func defragmentFirst(s *everydayStore) { s.must(s.Defragment(s.ctx, s.config.Endpoints[0])) }

func explainEveryday(w io.Writer, z size) {
	var variant []string
	if z.everyday.members > 0 {
		variant = append(variant, fmt.Sprintf("%d members", z.everyday.members))
	}
	if z.everyday.secure {
		variant = append(variant, "mTLS and authentication")
	}
	fmt.Fprintf(w, "%s\n", only(len(variant) > 0, "With "+strings.Join(variant, ", and ")+".\n"))
}
