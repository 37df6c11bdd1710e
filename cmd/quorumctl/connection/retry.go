package connection

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const (
	retryPause = time.Second
	// reminderInterval is the time after which the same failure is reported again.
	reminderInterval = time.Minute
)

// Retry repeats an attempt of a long-running command until it succeeds, fails permanently, or ctx ends. It warns of each transient
// failure of subject, and returns the last error.
func Retry(ctx context.Context, run *program.Run, subject string, attempt func() error) error {
	return retry(ctx, run, subject, isTransient, attempt)
}

// RetryWrite is [Retry] for a write that must not be applied twice or late. It repeats only an attempt that was rejected.
func RetryWrite(ctx context.Context, run *program.Run, subject string, attempt func() error) error {
	return retry(ctx, run, subject, isRejection, attempt)
}

func retry(ctx context.Context, run *program.Run, subject string, repeats func(error) bool, attempt func() error) error {
	var reported string
	var reportedAt time.Time
	for {
		err := attempt()
		if err == nil || ctx.Err() != nil || !repeats(err) {
			return err
		}
		if err.Error() != reported || time.Since(reportedAt) >= reminderInterval {
			run.Warnf("%s failed and is retried: %v", subject, err)
			reported, reportedAt = err.Error(), time.Now()
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return err
		}
	}
}

// isRejection reports whether an error is transient, and proves that its request has no effect.
func isRejection(err error) bool {
	known, ok := errors.AsType[rpctypes.EtcdError](err)
	rejections := []error{rpctypes.ErrNoLeader, rpctypes.ErrNoSpace, rpctypes.ErrTooManyRequests, rpctypes.ErrAuthOldRevision}
	return ok && slices.Contains(rejections, error(known))
}

// isTransient reports whether an error comes from the state of the cluster or the network, and not from the request or its user.
func isTransient(err error) bool {
	if known, ok := errors.AsType[rpctypes.EtcdError](err); ok {
		return known.Code() == codes.Unavailable || isRejection(err)
	}
	switch s := status.Convert(err); s.Code() {
	case codes.Unavailable:
		return !needsTLS(err)
	case codes.DeadlineExceeded, codes.Canceled, codes.Internal: // a proxy that resets the stream causes the last two
		return true
	case codes.Unknown: // etcd has no code for these
		return s.Message() == context.DeadlineExceeded.Error() || s.Message() == "raft proposal dropped"
	}
	return false
}

// WarnOfOutages prints what [Session.ReportOutages] reports about a cluster, until stop is called.
func (s *Session) WarnOfOutages(run *program.Run, cluster string) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	go func() {
		defer close(done)
		s.ReportOutages(ctx, func(reasons []string) {
			run.Warnf("no connection to %s; the command keeps retrying\nHint: %s", cluster, strings.Join(reasons, "\nHint: "))
		})
	}()
	return func() {
		cancel()
		<-done
	}
}
