package survey

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/judge"
	"github.com/quorumkv/quorumkv/internal/wire/apiext"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
)

// checkTime is added to the timeout for a report, which waits for hung members and may scan the key index.
const checkTime = 30 * time.Second

// An interview is the questions to one address. All use one connection, which a load balancer keeps on one member.
type interview struct {
	Surveyor
	session      context.Context // ends with the survey
	discovered   bool            // the address is from a report
	onlyCompared bool            // see Surveyor.Others
	client       *clientv3.Client

	mu      sync.Mutex
	witness judge.Witness
}

func (i *interview) snapshot() judge.Witness {
	i.mu.Lock()
	defer i.mu.Unlock()
	return i.witness
}

func (i *interview) record(change func(*judge.Witness)) {
	i.mu.Lock()
	defer i.mu.Unlock()
	change(&i.witness)
}

func (i *interview) ask(ctx context.Context, q Questions) {
	if i.onlyCompared {
		q = Questions{Status: true}
	}
	if i.discovered {
		i.follow(ctx)
	} else if i.connect(ctx, false) {
		i.askDirectly(ctx, q)
	}
	if q.Report != nil && i.snapshot().Status != nil {
		report, err := i.report(ctx, q.Report)
		i.record(func(w *judge.Witness) {
			w.Report, w.ReportErr = report, err
			w.Started = w.Self().Started
		})
	}
}

// connect stops waiting for a login when ctx ends.
func (i *interview) connect(ctx context.Context, anonymous bool) (ok bool) {
	var client *clientv3.Client
	done := make(chan error, 1)
	go func() {
		var err error
		client, err = i.Dial(i.session, i.snapshot().Endpoint, anonymous, grpc.WithChainUnaryInterceptor(i.noteDialError))
		done <- err
	}()
	var err error
	select {
	case err = <-done:
	case <-ctx.Done():
		err = ctx.Err()
	}
	if err != nil {
		i.record(func(w *judge.Witness) { w.ConnectErr = err })
		return false
	}
	i.client = client
	return true
}

// noteDialError first tries a call without waiting for the connection, because gRPC gives a waiting call the reason only at its deadline.
// Only the endpoints themselves get a second attempt.
func (i *interview) noteDialError(
	ctx context.Context, method string, request, response any, conn *grpc.ClientConn, invoke grpc.UnaryInvoker, options ...grpc.CallOption,
) error {
	var trailer metadata.MD
	err := invoke(ctx, method, request, response, conn, append(slices.Clip(options), grpc.WaitForReady(false), grpc.Trailer(&trailer))...)
	if status.Code(err) == codes.Unavailable && len(trailer) == 0 { // only a server's response has a trailer
		i.record(func(w *judge.Witness) { w.DialError = status.Convert(err).Message() })
		if !i.discovered && !i.onlyCompared {
			err = invoke(ctx, method, request, response, conn, options...)
		}
	}
	if err == nil {
		i.record(func(w *judge.Witness) { w.DialError = "" })
	}
	return err
}

func (i *interview) askDirectly(ctx context.Context, q Questions) {
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	var asking sync.WaitGroup
	defer asking.Wait()
	if q.Status || q.Report != nil {
		asking.Go(func() { i.askStatus(ctx) })
	}
	if !q.Read {
		return
	}
	read := i.read(ctx)
	i.record(func(w *judge.Witness) { w.Read = read })
	if q.Alarms && read.Err == nil {
		alarms, err := i.client.AlarmList(ctx)
		i.record(func(w *judge.Witness) { w.Alarms, w.AlarmsErr = (*pb.AlarmResponse)(alarms), err })
	}
}

func (i *interview) askStatus(ctx context.Context) {
	response, trailer, err := apiext.StatusWithTrailer(ctx, i.client.ActiveConnection())
	i.record(func(w *judge.Witness) {
		if err == nil {
			w.Status, w.Warnings = response, apiext.Warnings(trailer)
			return
		}
		if w.StatusErr = classify(ctx, err); status.Code(err) == codes.Unavailable && len(trailer) > 0 {
			w.Refusal = status.Convert(err).Message()
		}
	})
}

func (i *interview) read(ctx context.Context) *judge.Read {
	began := time.Now()
	_, err := i.client.Get(ctx, "health")
	if errors.Is(err, rpctypes.ErrPermissionDenied) {
		err = nil
	}
	return &judge.Read{Err: classify(ctx, err), Took: time.Since(began)}
}

func (i *interview) report(ctx context.Context, request *diagrpc.DiagnoseRequest) (*diagrpc.Report, error) {
	ctx, cancel := context.WithTimeout(ctx, i.Timeout+checkTime)
	defer cancel()
	return diagrpc.Diagnose(ctx, i.client.ActiveConnection(), request, grpc.WaitForReady(true))
}

// startTime returns 0 for etcd.
func (i *interview) startTime(ctx context.Context) int64 {
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	w := i.snapshot()
	w.Report, _ = i.report(ctx, &diagrpc.DiagnoseRequest{Quick: true})
	return w.Self().Started
}

func (i *interview) askAgain(ctx context.Context, withStartTime bool) {
	again := &judge.Witness{}
	if withStartTime {
		again.Started = i.startTime(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, i.Timeout)
	defer cancel()
	if i.snapshot().Status.GetLeader() != 0 {
		if again.Read = i.read(clientv3.WithRequireLeader(ctx)); again.Read.Err == nil { // a deposed leader fails this read when it steps down
			again.Status, _, again.StatusErr = apiext.StatusWithTrailer(ctx, i.client.ActiveConnection())
		}
	}
	i.record(func(w *judge.Witness) { w.Again = again })
}

// noResponse keeps an error's text, and also matches [judge.ErrNoResponse].
type noResponse struct{ error }

func (e noResponse) Unwrap() []error { return []error{e.error, judge.ErrNoResponse} }

// classify converts an error as the client library does, and marks it if it says that the endpoint or its quorum is unavailable.
func classify(ctx context.Context, err error) error {
	code := status.Code(err)
	err = clientv3.ContextError(ctx, err)
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		code = known.Code()
	}
	if err != nil && (ctx.Err() != nil || code == codes.DeadlineExceeded || code == codes.Unavailable) {
		return noResponse{err}
	}
	return err
}
