package objstore

import (
	"context"
	"time"
)

// The pauses between seven attempts add up to about 4 s.
const (
	maxAttempts = 7
	firstPause  = 50 * time.Millisecond // minio-go adds a random pause of up to 200 ms to each, although its own retries are disabled
)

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
	failures         int // since the last progress
	spent            int // of maxAttempts; a slow failure, such as a stall, counts as several attempts
}

func (b *bucket) operation(op, name, action string) *operation {
	return &operation{bucket: b, op: op, name: name, action: action}
}

// run calls request until it succeeds or must not be repeated.
func (o *operation) run(ctx context.Context, request func() error) error {
	for {
		err := ctx.Err()
		if err == nil {
			err = request()
		}
		if err == nil {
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
	if f.kind == ErrCredentials {
		o.bucket.credentials.Expire()
	}
	o.spent += (maxAttempts-1)/max(f.attempts, 1) + 1
	if o.spent >= maxAttempts {
		return o.fail(f)
	}
	pause := o.bucket.firstPause << o.failures
	o.failures++
	select {
	case <-time.After(pause):
		return nil
	case <-ctx.Done():
		return o.fail(ctx.Err())
	}
}

// progressed restores the full number of attempts.
func (o *operation) progressed() { o.failures, o.spent = 0, 0 }

func (o *operation) fail(cause error) error { return newError(o.op, o.bucket.Path(o.name), cause) }

func newError(op, url string, cause error) *Error {
	e := &Error{Op: op, URL: url, Err: cause}
	if f, ok := cause.(*failure); ok {
		e.Hint = f.hint
	}
	return e
}
