package main

import (
	"context"
	"log"
	"sync"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// A bare cluster makes the exchanges and syncs that no replicated store can do without, and nothing else. Its members talk on gRPC streams, as
// QuorumKV's do. They borrow etcd's keep-alive stream, which carries two numbers: that is all they have to say. Nobody leads or checks
// anything, and the first error ends the process.

// quorum is one member of a bare cluster.
type quorum struct {
	pb.UnimplementedLeaseServer
	log         *journal
	puts, reads *rounds
}

// Kinds of round, as the ID of a keep-alive.
const (
	putRound = iota + 1
	readRound
)

// newQuorum returns a member whose peers have these addresses. They need not run yet.
func newQuorum(j *journal, peers []string) *quorum {
	q := &quorum{log: j}
	ctx := context.Background() // it ends with the process
	var writers []func()
	for _, p := range peers {
		writers = append(writers, caller(p, putRound))
	}
	q.puts = newRounds(ctx, majority(ctx, append(writers, func() { j.giveWay(); j.append() })))
	q.reads = newRounds(ctx, caller(peers[0], readRound)) // two of three are a quorum
	return q
}

// LeaseKeepAlive answers the rounds of another member.
func (q *quorum) LeaseKeepAlive(stream pb.Lease_LeaseKeepAliveServer) error {
	for {
		r, err := stream.Recv()
		if err != nil {
			return err
		}
		if r.ID == putRound {
			q.log.append()
		}
		if err := stream.Send(&pb.LeaseKeepAliveResponse{}); err != nil {
			return err
		}
	}
}

// caller returns a function that makes a round with one peer, and waits for its answer.
func caller(addr string, kind int64) func() {
	open := sync.OnceValue(func() pb.Lease_LeaseKeepAliveClient {
		conn, err := grpc.NewClient(addr, grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithStaticStreamWindowSize(1<<20), grpc.WithStaticConnWindowSize(1<<20))
		check(err)
		stream, err := pb.NewLeaseClient(conn).LeaseKeepAlive(context.Background(), grpc.WaitForReady(true))
		check(err)
		return stream
	})
	return func() {
		stream := open()
		check(stream.Send(&pb.LeaseKeepAliveRequest{ID: kind}))
		_, err := stream.Recv()
		check(err)
	}
}

// majority returns a function that starts all jobs, and returns when most of them are done. A job that is late makes up for what it has missed
// with one run, as a follower does. No round may begin after the end of ctx.
func majority(ctx context.Context, jobs []func()) func() {
	var (
		mu      sync.Mutex
		changed = sync.NewCond(&mu)
		round   int
		done    = make([]int, len(jobs)) // the last round of each job
		wakes   []chan struct{}
	)
	for i, job := range jobs {
		wake := make(chan struct{}, 1)
		wakes = append(wakes, wake)
		context.AfterFunc(ctx, func() { close(wake) })
		go func() {
			for range wake {
				mu.Lock()
				now, due := round, done[i] < round
				mu.Unlock()
				if due {
					job()
					mu.Lock()
					done[i] = now
					mu.Unlock()
					changed.Signal()
				}
			}
		}()
	}
	lacking := func() (n int) {
		for _, last := range done {
			if last < round {
				n++
			}
		}
		return n
	}
	return func() {
		mu.Lock()
		defer mu.Unlock()
		round++
		for _, wake := range wakes {
			select {
			case wake <- struct{}{}:
			default:
			}
		}
		for 2*lacking() >= len(jobs) {
			changed.Wait()
		}
	}
}

// rounds runs one round at a time, for all calls that came before it. No call may come after the end of its context.
type rounds struct {
	mu    sync.Mutex
	next  chan struct{} // closed when the next round is over; nil while nobody waits for it
	start chan struct{}
}

func newRounds(ctx context.Context, round func()) *rounds {
	r := &rounds{start: make(chan struct{}, 1)}
	context.AfterFunc(ctx, func() { close(r.start) })
	go func() {
		for range r.start {
			r.mu.Lock()
			over := r.next
			r.next = nil
			r.mu.Unlock()
			round()
			close(over)
		}
	}()
	return r
}

// await returns after a round that began after the call.
func (r *rounds) await() {
	r.mu.Lock()
	if r.next == nil {
		r.next = make(chan struct{})
		r.start <- struct{}{}
	}
	over := r.next
	r.mu.Unlock()
	<-over
}

func check(err error) {
	if err != nil {
		log.Fatalf("echo: %v", err)
	}
}
