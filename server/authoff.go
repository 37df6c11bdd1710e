package server

import (
	"context"
	"errors"
	"io/fs"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// switchAuthOff does what `quorumctl auth disable --data-dir` has asked for while this member was stopped: whoever may write to its files may
// do everything. All members agree on it through the log.
func (s *Server) switchAuthOff(ctx context.Context, files env.FS) {
	mark, err := files.Open(datadir.AuthOff)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	if err == nil {
		err = mark.Close()
	}
	for err == nil {
		done := s.tryAuthOff(ctx)
		if done == nil {
			s.logger.Warn("authentication was disabled by `quorumctl auth disable --data-dir`: set the root password, " +
				"then enable authentication again")
			err = errors.Join(files.Remove(datadir.AuthOff), files.SyncDir("."))
			break
		}
		if ctx.Err() != nil {
			return
		}
		s.logger.Warn("failed to disable authentication; retrying", "reason", done) // every attempt takes up to the request timeout
	}
	if err != nil {
		s.logger.Error("authentication will be disabled again at the next start unless you remove this file",
			"file", datadir.AuthOff, "error", err)
	}
}

func (s *Server) tryAuthOff(ctx context.Context) error {
	v, err := s.member.Read(ctx)
	if err != nil || !v.Auth.Enabled {
		return err
	}
	_, err = s.member.Propose(ctx, &pb.InternalRaftRequest{Header: apply.ByMember(), AuthDisable: &pb.AuthDisableRequest{}})
	return err
}
