package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"golang.org/x/sync/errgroup"

	"github.com/quorumkv/quorumkv/test/internal/cluster"
)

const putResponse = "median response of a put"

// eventFromSendRow has the load of the tool's mode watch-latency: single puts at 100 per second, and 10 clients with 10 watchers each.
// It measures from sending a put until each watcher has its event.
func eventFromSendRow(t *turn) sample {
	const clients, watchersEach, interval, key = 10, 10, 10 * time.Millisecond, watchPrefix + "sent"
	ctx, cancel := context.WithTimeout(t.ctx, t.size.duration+watchTimeout)
	defer cancel()
	connect := func(endpoints []string) *clientv3.Client {
		client, err := cluster.NewClient(endpoints...)
		t.check("connect", err)
		context.AfterFunc(ctx, func() { client.Close() })
		return client
	}
	writer := connect(t.s.cluster.Endpoints())
	sent := make([]time.Time, t.size.duration/interval)
	received := make([][]time.Time, clients*watchersEach)
	var watchers errgroup.Group
	for c := range clients {
		client := connect(t.s.cluster.Endpoints(c % len(t.s.cluster.Nodes)))
		for w := range watchersEach {
			responses := client.Watch(ctx, key) // returns once the watch exists
			watchers.Go(func() (err error) {
				received[c*watchersEach+w], err = arrivals(responses, len(sent))
				return err
			})
		}
	}

	var puts tally
	before := t.s.cpu()
	for i := range sent {
		sent[i] = time.Now()
		_, err := writer.Put(ctx, key, string(t.s.value))
		t.check("put", err)
		puts.latencies = append(puts.latencies, time.Since(sent[i]))
		pause(ctx, interval-time.Since(sent[i]))
	}
	t.check("receive the events", watchers.Wait())

	found := sample{serverCPU: (t.s.cpu() - before).Seconds() * 100_000 / float64(len(sent))}
	found[putResponse], _ = puts.percentiles()
	var latencies []time.Duration
	for i, at := range slices.Concat(received...) {
		latencies = append(latencies, at.Sub(sent[i%len(sent)]))
	}
	found.addLatencies(latencies)
	return found
}

// arrivals returns when each of the next n events of a watch has arrived.
func arrivals(responses clientv3.WatchChan, n int) (times []time.Time, err error) {
	for response := range responses {
		if times = append(times, slices.Repeat([]time.Time{time.Now()}, len(response.Events))...); len(times) == n {
			return times, nil
		}
	}
	return nil, fmt.Errorf("a watch has ended after %d events instead of %d", len(times), n)
}
