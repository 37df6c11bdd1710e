package sample

import (
	"bytes"
	"context"
	"io"
	"io/fs"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
)

// Bucket is an object store in memory. The zero value is empty.
type Bucket struct {
	mu      sync.Mutex
	objects map[string][]byte
	fault   func(op, name string) error
	states  []*Bucket
	record  bool
}

// Fail makes each operation return the error that fault returns for it. The operations are "read", "write", "list" and "delete".
// fault may be nil.
func (b *Bucket) Fail(fault func(op, name string) error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault = fault
}

// Record begins to keep the state after each change, which is what a crash at that moment would leave.
func (b *Bucket) Record() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.record = true
}

// States returns the recorded states.
func (b *Bucket) States() []*Bucket {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.Clone(b.states)
}

// Objects returns all objects. Their content must not be modified.
func (b *Bucket) Objects() map[string][]byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	return maps.Clone(b.objects)
}

// NewBucket returns a bucket with these objects.
func NewBucket(objects map[string][]byte) *Bucket { return &Bucket{objects: objects} }

func (b *Bucket) do(ctx context.Context, op, name string, action func() error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	err := ctx.Err()
	if err == nil && b.fault != nil {
		err = b.fault(op, name)
	}
	if err == nil {
		err = action()
	}
	if err != nil {
		return &objstore.Error{Op: op, URL: b.Path(name), Err: err}
	}
	if b.record && (op == "write" || op == "delete") {
		b.states = append(b.states, NewBucket(maps.Clone(b.objects)))
	}
	return nil
}

// Path implements [objstore.Store].
func (b *Bucket) Path(name string) string { return "s3://" + path.Join("sample", name) }

// Open implements [objstore.Store].
func (b *Bucket) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	var content []byte
	err := b.do(ctx, "read", name, func() error {
		var ok bool
		if content, ok = b.objects[name]; !ok {
			return fs.ErrNotExist
		}
		return nil
	})
	return io.NopCloser(bytes.NewReader(content)), int64(len(content)), err
}

// List implements [objstore.Store].
func (b *Bucket) List(ctx context.Context, dir string) (entries []objstore.Entry, err error) {
	err = b.do(ctx, "list", dir, func() error {
		for _, key := range slices.Sorted(maps.Keys(b.objects)) {
			if rest, ok := strings.CutPrefix(key, strings.TrimPrefix(dir+"/", "/")); !ok {
				continue
			} else if name, _, isDir := strings.Cut(rest, "/"); isDir {
				entries = append(entries, objstore.Entry{Name: name, IsDir: true})
			} else {
				entries = append(entries, objstore.Entry{Name: name, Size: int64(len(b.objects[key]))})
			}
		}
		return nil
	})
	return slices.Compact(entries), err
}

// Delete implements [objstore.Store].
func (b *Bucket) Delete(ctx context.Context, name string) error {
	return b.do(ctx, "delete", name, func() error { delete(b.objects, name); return nil })
}

// Create implements [objstore.Store].
func (b *Bucket) Create(ctx context.Context, name string, _ int64) (objstore.Upload, error) {
	return &upload{ctx: ctx, bucket: b, name: name}, nil
}

type upload struct {
	bytes.Buffer
	ctx    context.Context
	bucket *Bucket
	name   string
}

func (u *upload) Abort() {}

func (u *upload) Commit() error {
	b := u.bucket
	return b.do(u.ctx, "write", u.name, func() error {
		if b.objects == nil {
			b.objects = map[string][]byte{}
		}
		b.objects[u.name] = u.Bytes()
		return nil
	})
}
