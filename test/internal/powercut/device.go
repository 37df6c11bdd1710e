package powercut

import (
	"bytes"
	"context"
	"sync"
	"syscall"
	"time"

	"github.com/hanwen/go-fuse/v2/fs"
	"github.com/hanwen/go-fuse/v2/fuse"
)

const maxWrite = 1 << 20

// zeroWrite is shared by all recorded writes of zeros, so that preallocated files take no memory.
var zeroWrite [maxWrite]byte

// device is the FUSE file behind the loop device of one mount.
type device struct {
	fs.Inode

	mu             sync.Mutex
	image          Image // includes the cached writes
	recording      Recording
	ignoresFlushes bool
}

var _ interface {
	fs.NodeGetattrer
	fs.NodeOpener
	fs.NodeReader
	fs.NodeWriter
	fs.NodeFsyncer
} = (*device)(nil)

func (d *device) Getattr(_ context.Context, _ fs.FileHandle, out *fuse.AttrOut) syscall.Errno {
	out.Mode, out.Nlink, out.Size = 0o600, 1, diskSize
	return 0
}

func (d *device) Open(context.Context, uint32) (fs.FileHandle, uint32, syscall.Errno) {
	return nil, fuse.FOPEN_DIRECT_IO, 0
}

func (d *device) Read(_ context.Context, _ fs.FileHandle, p []byte, offset int64) (fuse.ReadResult, syscall.Errno) {
	d.mu.Lock()
	defer d.mu.Unlock()
	p = p[:max(0, min(int64(len(p)), diskSize-offset))]
	d.image.read(p, offset)
	return fuse.ReadResultData(p), 0
}

func (d *device) Write(_ context.Context, _ fs.FileHandle, p []byte, offset int64) (uint32, syscall.Errno) {
	data := zeroWrite[:len(p)]
	if !bytes.Equal(p, data) {
		data = bytes.Clone(p)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	d.image.write(data, offset)
	d.recording.Requests = append(d.recording.Requests, Request{At: time.Now(), Offset: offset, Data: data})
	return uint32(len(p)), 0
}

// Fsync is how the loop device passes on flushes and forced unit access.
func (d *device) Fsync(context.Context, fs.FileHandle, uint32) syscall.Errno {
	d.mu.Lock()
	defer d.mu.Unlock()
	if !d.ignoresFlushes {
		d.recording.Requests = append(d.recording.Requests, Request{At: time.Now()})
	}
	return 0
}
