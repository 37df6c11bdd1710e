package objstore

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"io/fs"
	"slices"
	"sync"
	"time"

	"github.com/minio/minio-go/v7"
)

const (
	minPartSize  = 16 << 20
	plannedParts = 8000 // S3 permits 10,000, so an object may exceed its size hint by a quarter
	partBuffers  = 3    // Write fills one buffer while the others are uploaded
	abortTimeout = 3 * time.Second

	// markerHeader holds a random value that identifies the multipart upload from which an object was made. The ETag cannot serve for
	// that, because it is not derived from the content when the server encrypts objects.
	markerHeader = "X-Amz-Meta-Quorumkv-Upload"
)

// upload sends an object that fits in one part as a single PUT, and a larger object as a multipart upload.
//
// minio-go's streaming upload is not used, because it treats an unexpected end of its input as success. Every part has a Content-MD5
// although that takes time: the server needs it to reject a part that was corrupted in transit, and Object Lock requires a checksum.
type upload struct {
	bucket   *bucket
	name     string
	partSize int
	onlyNew  bool // see WithoutReplacing
	ctx      context.Context
	cancel   context.CancelCauseFunc // the cause is the first failure, or errFinished

	buffer []byte      // the part that Write is filling
	free   chan []byte // the other buffers, each nil until its first use

	id, marker string                // of the multipart upload, while it exists
	parts      []*minio.CompletePart // each is filled in by the goroutine that sends the part
	sending    sync.WaitGroup
}

// WithoutReplacing returns a bucket in which the Commit of an existing object fails with [ErrExists]. The server decides that by a
// conditional write, which needs no permission to read. The store must come from [OpenBucket].
func WithoutReplacing(s Store) Store { return onlyNewObjects{s.(*bucket)} }

type onlyNewObjects struct{ *bucket }

func (b onlyNewObjects) Create(ctx context.Context, name string, sizeHint int64) (Upload, error) {
	return b.begin(ctx, &upload{name: name, onlyNew: true}, sizeHint)
}

func (b *bucket) Create(ctx context.Context, name string, sizeHint int64) (Upload, error) {
	return b.begin(ctx, &upload{name: name}, sizeHint)
}

func (b *bucket) begin(ctx context.Context, u *upload, sizeHint int64) (Upload, error) {
	u.bucket, u.partSize = b, max(b.minPartSize, int(sizeHint/plannedParts))
	if err := ctx.Err(); err != nil {
		return nil, u.operation().fail(err)
	}
	u.ctx, u.cancel = context.WithCancelCause(ctx)
	u.buffer = make([]byte, 0, min(max(sizeHint, 0), int64(u.partSize)))
	u.free = make(chan []byte, partBuffers)
	for range partBuffers - 1 {
		u.free <- nil
	}
	return u, nil
}

func (u *upload) operation() *operation {
	o := u.bucket.operation("write", u.name, actionPut)
	o.patient = o.patient || u.marker != ""
	return o
}

// uploadEnded distinguishes the upload's own reason to end from a cause that the caller attached to its context.
type uploadEnded struct{ error }

func (u *upload) end(err error) { u.cancel(uploadEnded{err}) }

// err returns the reason why the upload has ended, or nil.
func (u *upload) err() error {
	if u.ctx.Err() == nil {
		return nil
	}
	if ended, ok := context.Cause(u.ctx).(uploadEnded); ok {
		return ended.error
	}
	return u.operation().fail(u.ctx.Err())
}

func (u *upload) Write(p []byte) (written int, err error) {
	for len(p) > 0 && u.ctx.Err() == nil {
		if len(u.buffer) == u.partSize {
			if u.sendPart(); u.ctx.Err() == nil {
				u.buffer = slices.Grow(<-u.free, u.partSize) // the wait for a free buffer is the backpressure
			}
			continue
		}
		n := min(len(p), u.partSize-len(u.buffer))
		if needed := len(u.buffer) + n; needed > cap(u.buffer) {
			u.buffer = append(make([]byte, 0, min(2*needed, u.partSize)), u.buffer...)
		}
		u.buffer = append(u.buffer, p[:n]...)
		p, written = p[n:], written+n
	}
	return written, u.err()
}

// sendPart uploads the buffer in the background. A failure ends the upload.
func (u *upload) sendPart() {
	b, key := u.bucket, u.bucket.key(u.name)
	if u.id == "" {
		u.marker = rand.Text()
		err := u.operation().run(u.ctx, func() (err error) {
			u.id, err = b.client.NewMultipartUpload(u.ctx, b.name, key, minio.PutObjectOptions{
				UserMetadata: map[string]string{markerHeader: u.marker}, ServerSideEncryption: b.options.Encryption,
			})
			return err
		})
		if err != nil {
			u.end(err)
			return
		}
	}
	content, part := u.buffer, &minio.CompletePart{PartNumber: len(u.parts) + 1}
	u.buffer, u.parts = nil, append(u.parts, part)
	u.sending.Go(func() {
		options := minio.PutObjectPartOptions{Md5Base64: contentMD5(content), DisableContentSha256: true}
		err := u.operation().run(u.ctx, func() error {
			stored, err := b.client.PutObjectPart(u.ctx, b.name, key, u.id, part.PartNumber, bytes.NewReader(content), int64(len(content)), options)
			part.ETag = stored.ETag
			return cmp.Or(err, b.requireETag(stored.ETag))
		})
		if err != nil {
			u.end(err)
		}
		u.free <- content[:0]
	})
}

func (u *upload) Commit() error {
	err := u.err()
	if err != nil {
		return err
	}
	if u.id == "" {
		err = u.putObject()
	} else {
		err = u.completeMultipart()
	}
	if f, ok := errors.AsType[*failure](err); ok && f.code == minio.PreconditionFailed {
		err = u.operation().fail(&failure{kind: ErrExists})
	}
	if err != nil {
		u.end(err)
		return err
	}
	u.id = ""
	u.end(errFinished)
	return nil
}

// conditionally adds the condition of [WithoutReplacing] to the request that publishes the object.
func (u *upload) conditionally(options minio.PutObjectOptions) minio.PutObjectOptions {
	if u.onlyNew {
		options.SetMatchETagExcept("*")
	}
	return options
}

func (u *upload) putObject() error {
	b, sum := u.bucket, contentMD5(u.buffer)
	return u.operation().run(u.ctx, func() error {
		stored, err := b.client.PutObject(u.ctx, b.name, b.key(u.name), bytes.NewReader(u.buffer), int64(len(u.buffer)), sum, "",
			u.conditionally(minio.PutObjectOptions{DisableContentSha256: true, ServerSideEncryption: b.options.Encryption}))
		return cmp.Or(err, b.requireETag(stored.ETag))
	})
}

// requireETag rejects a successful response to a PUT that does not confirm the upload, such as a proxy's default page.
func (b *bucket) requireETag(etag string) error {
	if etag != "" {
		return nil
	}
	f := unreachable(maxAttempts, b.client.EndpointURL().Host+" did not confirm the upload with an ETag")
	f.hint = "check AWS_ENDPOINT_URL, and any proxy in front of the S3 server"
	return f
}

func (u *upload) completeMultipart() error {
	u.sendPart()
	u.sending.Wait()
	if err := u.err(); err != nil {
		return err
	}
	parts := make([]minio.CompletePart, len(u.parts))
	for i, part := range u.parts {
		parts[i] = *part
	}
	b, key := u.bucket, u.bucket.key(u.name)
	err := u.operation().run(u.ctx, func() error {
		_, err := b.client.CompleteMultipartUpload(u.ctx, b.name, key, u.id, parts, u.conditionally(minio.PutObjectOptions{}))
		return err
	})
	if f, ok := errors.AsType[*failure](err); !ok || f.code != minio.NoSuchUpload {
		return err
	}
	// Either an earlier attempt succeeded and its response was lost, or the upload was aborted on the server.
	var object minio.ObjectInfo
	statErr := b.operation("write", u.name, actionGet).run(u.ctx, func() (err error) {
		object, err = b.client.StatObject(u.ctx, b.name, key, minio.StatObjectOptions{})
		return err
	})
	switch {
	case statErr != nil && !errors.Is(statErr, fs.ErrNotExist):
		return statErr
	case object.Metadata.Get(markerHeader) != u.marker:
		return err
	}
	return nil
}

func (u *upload) Abort() {
	u.end(errFinished)
	u.sending.Wait()
	if u.id == "" {
		return
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), abortTimeout)
	defer cancel()
	b := u.bucket
	// If this fails, the parts remain until a lifecycle rule of the bucket removes them.
	_ = b.operation("write", u.name, actionAbort).run(ctx, func() error { return b.client.AbortMultipartUpload(ctx, b.name, b.key(u.name), u.id) })
	u.id = ""
}

func contentMD5(content []byte) string {
	sum := md5.Sum(content)
	return base64.StdEncoding.EncodeToString(sum[:])
}
