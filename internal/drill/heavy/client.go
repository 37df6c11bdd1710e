package heavy

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strings"
	"sync"
	"time"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/encoding"
	"google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"

	"github.com/quorumkv/quorumkv/internal/drill/report"
)

const (
	// runTimeout is how long the requests of a workload may take beyond its duration.
	runTimeout = 2 * time.Minute
	// minInterval is the shortest time between two requests of one goroutine, and so also its backoff after an error.
	minInterval = 250 * time.Millisecond
)

var (
	anySize          = grpc.MaxCallRecvMsgSize(math.MaxInt32)
	errWatchCanceled = errors.New("the server canceled a watch")
)

// Client runs one workload once: Prepare, Run, Close, Remove. It uses the gRPC services directly, because etcd's client would hide
// refusals by retrying.
type Client struct {
	workload Workload
	prefix   string

	conns         []*clientv3.Client
	lease         int64 // of the data set, 0 if it has none
	firstRevision int64 // of the data set's changes

	mu       sync.Mutex
	requests report.HeavyRequests
}

// NewClient returns a client that keeps its keys below prefix.
func NewClient(w Workload, prefix string) *Client { return &Client{workload: w, prefix: prefix} }

// Prepare opens the client's connections and writes the data set of its workload.
func (c *Client) Prepare(ctx context.Context, connect func() (*clientv3.Client, error)) error {
	for range c.workload.connections {
		if err := ctx.Err(); err != nil {
			return err
		}
		conn, err := connect()
		if err != nil {
			return fmt.Errorf("connect a heavy client: %w", err)
		}
		c.conns = append(c.conns, conn)
	}
	if err := c.fill(ctx); err != nil {
		return fmt.Errorf("write the keys for %q: %w", c.workload.Name, err)
	}
	return nil
}

// Run sends the workload's requests, repeats them for a duration if the workload allows it, and returns how they ended.
func (c *Client) Run(ctx context.Context, duration time.Duration) report.HeavyRequests {
	ctx, cancel := context.WithTimeout(ctx, duration+runTimeout)
	defer cancel()
	end := time.Now().Add(duration)
	c.workload.run(ctx, c, func() bool { return time.Now().Before(end) })
	return c.requests
}

// Close closes the client's connections.
func (c *Client) Close() {
	for _, conn := range c.conns {
		_ = conn.Close() // no request is in flight
	}
}

func (c *Client) conn() *grpc.ClientConn { return c.conns[0].ActiveConnection() }

// repeat sends a request once, and then for as long as again returns true.
func (c *Client) repeat(ctx context.Context, again func() bool, request func() error) {
	for {
		next := time.After(minInterval)
		c.record(ctx, request())
		select {
		case <-next:
		case <-ctx.Done():
		}
		if ctx.Err() != nil || !again() {
			return
		}
	}
}

// record counts how a request ended, unless the drill itself canceled it.
func (c *Client) record(ctx context.Context, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	switch {
	case err == nil:
		c.requests.OK++
		return
	case errors.Is(ctx.Err(), context.Canceled):
		return
	case status.Code(err) == codes.ResourceExhausted || errors.Is(err, errWatchCanceled),
		strings.HasPrefix(status.Convert(err).Message(), rpctypes.ErrTooManyRequests.Error()): // a read gets Unavailable
		c.requests.Refused++
	default:
		c.requests.Failed++
	}
	if c.requests.FirstError == "" {
		c.requests.FirstError = status.Convert(err).Message()
	}
}

// discardResponses is a codec that does not decode. Decoding large lists would keep the garbage collector of the drill's process
// busy, and add to the latency that its other clients measure.
var discardResponses = discardingCodec{encoding.GetCodecV2(proto.Name)}

type discardingCodec struct{ encoding.CodecV2 }

func (discardingCodec) Unmarshal(mem.BufferSlice, any) error { return nil }
