package objstore

import (
	"context"
	"sync/atomic"
	"time"
)

// The pauses between seven attempts add up to about 4 s.
const (
	maxAttempts  = 7
	firstPause   = 50 * time.Millisecond // minio-go adds a random pause of up to 200 ms to each, although its own retries are disabled
	maxDoublings = 7                     // the longest pause is 6.4 s
)

// RetryTimeout is how long a request is retried without progress if its failure would discard a transfer. It applies only once the server
// has responded, so that a wrong address is reported within seconds.
const RetryTimeout = 5 * time.Minute

// retryPolicy is shared by the operations of a bucket.
type retryPolicy struct {
	firstPause, timeout time.Duration
	limit               int          // of attempts, from AWS_MAX_ATTEMPTS; 0 means none
	reached             atomic.Bool  // an S3 server has responded
	begun               atomic.Bool  // a request has succeeded, so the configuration is right
	reported            atomic.Int64 // when Options.Retrying was last called, in Unix nanoseconds
}

// IAM actions, for the hint of a denied request.
const (
	actionGet    = "s3:GetObject"
	actionPut    = "s3:PutObject"
	actionList   = "s3:ListBucket"
	actionDelete = "s3:DeleteObject"
	actionAbort  = "s3:AbortMultipartUpload"
)

// operation retries requests with exponential backoff, and turns the last failure into an *Error.
type operation struct {
	bucket           *bucket
	op, name, action string
	patient          bool
	since            time.Time     // the first failure since the last progress
	failures         int           // since the last progress
	byKind           map[error]int // the same failures, by failure.kind
}

func (b *bucket) operation(op, name, action string) *operation {
	return &operation{bucket: b, op: op, name: name, action: action, patient: b.options.Patient, byKind: map[error]int{}}
}

// run calls request until it succeeds or must not be repeated.
func (o *operation) run(ctx context.Context, request func() error) error {
	for {
		err := ctx.Err()
		if err == nil {
			err = request()
		}
		if err == nil {
			o.bucket.retries.begun.Store(true)
			return nil
		}
		if err := o.backOff(ctx, err); err != nil {
			return err
		}
	}
}

// backOff records a failed attempt. It waits and returns nil if another attempt should follow, and otherwise returns an *Error.
func (o *operation) backOff(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return o.fail(ctx.Err())
	}
	f := o.bucket.classify(err, o.action)
	attempts := max(f.attempts, 1)
	if f.kind == ErrCredentials || f.kind == ErrDenied && o.bucket.provider.rotates {
		o.bucket.provider.rejected.Store(f.kind == ErrCredentials)
		o.bucket.credentials.Expire()
		if o.bucket.provider.rotates && f.code != "" {
			attempts = 2 // the second attempt reads the files again
		}
	}
	if o.failures++; o.failures == 1 {
		o.since = time.Now()
	}
	o.byKind[f.kind]++
	if o.failures == o.bucket.retries.limit || o.byKind[f.kind] >= attempts && !o.persists(f) {
		return o.fail(f)
	}
	pause := o.bucket.retries.firstPause << min(o.failures-1, maxDoublings)
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return o.fail(ctx.Err())
	}
}

// persists reports whether the operation continues after its ordinary attempts.
func (o *operation) persists(f *failure) bool {
	policy := &o.bucket.retries
	recoverable := policy.begun.Load() && !f.isPermanent() || policy.reached.Load() && f.kind == ErrUnreachable && f.attempts > 0
	if !recoverable || !o.patient || time.Since(o.since) > policy.timeout {
		return false
	}
	last, report := policy.reported.Load(), o.bucket.options.Retrying
	if report != nil && time.Since(time.Unix(0, last)) > policy.timeout && policy.reported.CompareAndSwap(last, time.Now().UnixNano()) {
		report(o.fail(f))
	}
	return true
}

// progressed restores the full number of attempts.
func (o *operation) progressed() { o.failures = 0; clear(o.byKind) }

func (o *operation) fail(cause error) error { return newError(o.op, o.bucket.Path(o.name), cause) }

func newError(op, url string, cause error) *Error {
	e := &Error{Op: op, URL: url, Err: cause}
	if f, ok := cause.(*failure); ok {
		e.Hint = f.hint
	}
	return e
}
