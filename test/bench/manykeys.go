package main

import (
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
)

// Names of figures of a store that grows.
const (
	firstPart = "first tenth"
	lastPart  = "last tenth"
	firstCPU  = "CPU time of the first tenth"
	lastCPU   = "CPU time of the last tenth"
	countTime = "count"
	pageTime  = "page"
)

// The store grows in podParts steps, each of the size of a large store.
const (
	podParts      = 10
	podsPrefix    = "/registry/pods/"
	podClients    = 12
	podsAtOnce    = 100
	podValueBytes = 100
	podsInPage    = 500
)

// manyKeysRow: one member gets keys like those of Kubernetes, lists them as an API server does, and starts again.
func manyKeysRow(t *turn) sample {
	found := sample{}
	for part := range podParts {
		begin, cpu := time.Now(), t.s.cpu()
		t.writeKeys(podKey, part*t.size.large, (part+1)*t.size.large, make([]byte, podValueBytes), 0)
		found[lastPart], found[lastCPU] = time.Since(begin).Seconds(), (t.s.cpu() - cpu).Seconds()
		if part == 0 {
			found[firstPart], found[firstCPU] = found[lastPart], found[lastCPU]
		}
		t.h.Logf("    %s: %d more keys in %s", t.s.name, t.size.large, seconds(found[lastPart]))
	}
	t.rest()
	node := t.s.cluster.Nodes[0]
	memory, _, err := node.Memory()
	if err != nil {
		t.h.Fatalf("memory of %s: %v", t.s.name, err)
	}
	found[heapMemory] = float64(memory)
	found[countTime] = t.listPods(clientv3.WithCountOnly())
	found[pageTime] = t.listPods(clientv3.WithLimit(podsInPage))
	found[readyTime] = t.restart(node)[readyTime]
	return found
}

// podKey has 39 bytes. Neighbours lie in different namespaces.
func podKey(i int) []byte { return fmt.Appendf(nil, podsPrefix+"ns-%03d/pod-%013d", i%100, i) }

// writeKeys creates the keys from..to-1 in large transactions, with a lease unless it is 0.
func (t *turn) writeKeys(key func(int) []byte, from, to int, value []byte, lease int64) {
	var taken atomic.Int64
	next := func() int { return from + int(taken.Add(podsAtOnce)) - podsAtOnce }
	var clients sync.WaitGroup
	var failed once
	for _, conn := range t.s.pool(podClients) {
		clients.Go(func() {
			for first := next(); first < to && failed.get() == nil; first = next() {
				failed.set(insist(t.ctx, conn, txnMethod, putsOf(key, first, min(first+podsAtOnce, to), value, lease)))
			}
		})
	}
	clients.Wait()
	if err := failed.get(); err != nil {
		t.h.Fatalf("write keys %d to %d to %s: %v", from, to-1, t.s.name, err)
	}
}

// listPods returns the median seconds of three ranges over all keys.
func (t *turn) listPods(part clientv3.OpOption) float64 {
	client := t.s.cluster.Client(0)
	var times []float64
	for range 3 {
		begin := time.Now()
		answer, err := client.Get(t.ctx, podsPrefix, clientv3.WithPrefix(), part)
		if err != nil {
			t.h.Fatalf("list the keys of %s: %v", t.s.name, err)
		}
		times = append(times, time.Since(begin).Seconds())
		if want := int64(podParts * t.size.large); answer.Count != want {
			t.h.Fatalf("%s counts %d keys, want %d", t.s.name, answer.Count, want)
		}
	}
	return spreadOf(times).median
}
