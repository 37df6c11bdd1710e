// Package survey collects the evidence for package judge. It works on etcd too, except for the members' reports.
//
// A member that no endpoint with a leader reaches may be cut off, or run as a separate cluster, so it is asked at its advertised client URL.
// Such an address has 0.9 s to respond, and is no finding if it fails. A loopback address is asked only if the endpoint is on loopback too.
// An address that must not get the credentials is asked anonymously, and with authentication then shows only its cluster and member IDs.
package survey

import (
	"context"
	"slices"
	"sync"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// Questions selects what each address is asked.
type Questions struct {
	// Status asks for the identity and the leader, without which addresses cannot be compared.
	Status bool
	// Read makes a linearizable read, and Alarms then asks for the alarm list, which commits an entry.
	Read, Alarms bool
	// Report implies Status. Once one report has arrived, the other addresses get only a little more time.
	Report *diagrpc.DiagnoseRequest
}

// A Surveyor asks addresses in parallel.
type Surveyor struct {
	// Dial returns a client of one address, which the survey does not close and uses until ctx ends. An anonymous client has no password, token or certificate.
	Dial func(ctx context.Context, endpoint string, anonymous bool, options ...grpc.DialOption) (*clientv3.Client, error)
	// Timeout limits the questions to one address. A report may take longer.
	Timeout time.Duration
	// Others are further addresses that are only compared with the endpoints, and are asked for their status within OthersTimeout.
	Others        []string
	OthersTimeout time.Duration
	// Trusts reports whether a discovered address gets the credentials. If it is set, the survey follows the advertised URLs of members
	// that the reports leave in doubt. Otherwise only the given endpoints are asked.
	Trusts func(endpoint string) bool
}

// Judge collects the evidence and judges it. The first witnesses are the endpoints, in their order.
func (s Surveyor) Judge(ctx context.Context, endpoints []string, q Questions) judge.Result {
	ctx, closeClients := context.WithCancel(ctx)
	defer closeClients()
	var all []*interview
	for _, endpoint := range endpoints {
		all = append(all, &interview{Surveyor: s, session: ctx, witness: judge.Witness{Endpoint: endpoint}})
	}
	for _, endpoint := range s.Others {
		other := &interview{Surveyor: s, session: ctx, witness: judge.Witness{Endpoint: endpoint}, onlyCompared: true}
		other.Timeout = s.OthersTimeout
		all = append(all, other)
	}
	askAll(ctx, all, q)
	if s.Trusts != nil {
		discovered := s.discover(ctx, witnessesOf(all))
		forEach(discovered, func(i *interview) { i.ask(ctx, q) })
		all = append(all, discovered...)
	}
	settleDisputes(ctx, all)
	return judge.Judge(witnessesOf(all))
}

// After the first report, the other endpoints get this much more time. It covers a check that waits for hung members.
const (
	grace      = 4 * time.Second
	quickGrace = time.Second
)

// askAll returns when all interviews have ended. It ends those that the reports so far have made unnecessary.
func askAll(ctx context.Context, all []*interview, q Questions) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	finished := make(chan *interview)
	for _, i := range all {
		go func() {
			i.ask(ctx, q)
			finished <- i
		}()
	}
	var late <-chan time.Time
	for running := len(all); running > 0; {
		select {
		case i := <-finished:
			if running--; i.snapshot().Report != nil {
				late = time.After(graceAfter(witnessesOf(all), q.Report.Quick))
			}
		case <-late:
			// An endpoint that is silent although its member runs may only be slow, and gets its full timeout before it becomes a finding.
			if slices.ContainsFunc(judge.Unexplained(witnessesOf(all)), isPending) {
				late = time.After(shortGrace)
			} else {
				cancel()
			}
		}
	}
}

func isPending(w judge.Witness) bool {
	return w.DialError == "" && w.ConnectErr == nil && w.StatusErr == nil
}

// shortGrace applies once all members that a working cluster reaches have reported themselves.
const shortGrace = 300 * time.Millisecond

func graceAfter(witnesses []judge.Witness, quick bool) time.Duration {
	reported := slices.DeleteFunc(slices.Clone(witnesses), func(w judge.Witness) bool { return w.Report == nil })
	complete := slices.ContainsFunc(reported, func(w judge.Witness) bool {
		s, reachable := w.Report.Status, 0
		for _, m := range s.Members {
			if m.Answers {
				reachable++
			}
		}
		return s.Leader != nil && len(s.Members) >= len(witnesses) && len(reported) >= reachable
	})
	switch {
	case complete:
		return shortGrace
	case quick:
		return quickGrace
	}
	return grace
}

// settleDisputes collects what tells a split from an election, a restart, or two addresses of one process.
func settleDisputes(ctx context.Context, all []*interview) {
	responding := slices.DeleteFunc(slices.Clone(all), func(i *interview) bool { return !i.witness.Responded() })
	shareID := slices.DeleteFunc(slices.Clone(responding), func(i *interview) bool {
		return !slices.ContainsFunc(responding, func(other *interview) bool {
			return other.witness.Endpoint != i.witness.Endpoint && other.witness.Cluster() == i.witness.Cluster() && other.witness.Member() == i.witness.Member()
		})
	})
	forEach(shareID, func(i *interview) {
		if i.witness.Started == 0 {
			i.witness.Started = i.startTime(ctx)
		}
	})
	if judge.Disputed(witnessesOf(all)) {
		forEach(responding, func(i *interview) { i.askAgain(ctx, slices.Contains(shareID, i)) })
	}
}

func forEach(all []*interview, f func(*interview)) {
	var running sync.WaitGroup
	for _, i := range all {
		running.Go(func() { f(i) })
	}
	running.Wait()
}

func witnessesOf(all []*interview) (witnesses []judge.Witness) {
	for _, i := range all {
		witnesses = append(witnesses, i.snapshot())
	}
	return witnesses
}
