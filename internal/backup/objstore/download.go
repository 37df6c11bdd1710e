package objstore

import (
	"context"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/minio/minio-go/v7"
)

// download reads one version of an object. After a broken connection it resumes with a Range request.
type download struct {
	ctx          context.Context
	op           *operation
	body         io.ReadCloser // nil after a broken connection
	etag         string
	offset, size int64
	err          error // final
}

func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	d := &download{ctx: ctx, op: b.operation("read", name, actionGet)}
	if err := d.op.run(ctx, d.request); err != nil {
		return nil, 0, err
	}
	return d, d.size, nil
}

// request asks for the rest of the object.
func (d *download) request() error {
	var options minio.GetObjectOptions
	if d.etag != "" {
		options.Set("If-Match", `"`+d.etag+`"`)
	}
	if d.offset > 0 {
		options.Set("Range", fmt.Sprintf("bytes=%d-", d.offset))
	}
	b := d.op.bucket
	body, info, header, err := b.client.GetObject(d.ctx, b.name, b.key(d.op.name), options)
	if err != nil {
		return err
	}
	const hint = "check that no proxy changes the responses of the S3 server"
	switch resumed := d.size > 0; {
	case info.Size < 0:
		err = &failure{text: "the response has no Content-Length", hint: hint, permanent: true}
	case !resumed:
		d.etag, d.size = info.ETag, info.Size
	case d.etag == "" || d.offset > 0 && !strings.HasPrefix(header.Get("Content-Range"), fmt.Sprintf("bytes %d-", d.offset)):
		err = &failure{kind: ErrUnreachable, text: "the download was interrupted, and the server cannot resume it", hint: hint, permanent: true}
	case info.ETag != d.etag || d.offset+info.Size != d.size:
		err = replaced()
	}
	if err != nil {
		body.Close()
		return err
	}
	d.body = body
	return nil
}

func (d *download) Read(p []byte) (int, error) {
	for d.err == nil {
		switch {
		case d.offset == d.size:
			return 0, io.EOF
		case d.ctx.Err() != nil:
			d.err = d.op.fail(d.ctx.Err())
		case d.body == nil:
			d.err = d.op.run(d.ctx, d.request)
		default:
			n, err := d.body.Read(p)
			if n > 0 {
				d.offset += int64(n)
				d.op.progressed()
			}
			if err != nil && d.offset < d.size {
				d.body.Close()
				d.body, d.err = nil, d.op.backOff(d.ctx, err)
			}
			if n > 0 || err == nil {
				return n, nil
			}
		}
	}
	return 0, d.err
}

func (d *download) Close() error {
	if d.body != nil {
		d.body.Close()
	}
	d.body, d.err = nil, fs.ErrClosed
	return nil
}
