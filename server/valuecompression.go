package server

import (
	"context"

	"github.com/quorumkv/quorumkv/storage/apply"
)

// compressionServer is quorumkv.v1.Compression.
type compressionServer struct{ *api }

// Status is linearizable: an operator decides by it whether a rollback is possible.
func (c compressionServer) Status(ctx context.Context) (enabled bool, err error) {
	v, err := c.view(ctx, false)
	if err != nil {
		return false, toStatus(err)
	}
	return v.Compresses(), nil
}

// Enable cannot be undone, and its command is not checked when it is applied. So the permission is checked again in a linearizable view.
func (c compressionServer) Enable(ctx context.Context) error {
	if enabled, err := c.Status(ctx); enabled || err != nil {
		return err
	}
	return toStatus(c.node.ProposeOwn(ctx, apply.EnableCompressionRequest()))
}

// takeoverIndex is [raftnode.Config.TakeoverIndex].
func (s *Server) takeoverIndex() uint64 {
	if d := s.start.Dir.Decision; d != nil && len(d.Offers) > 0 {
		return d.Base.Index
	}
	return 0
}
