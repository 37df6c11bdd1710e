package server

import (
	"context"
	"errors"
	"fmt"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// A member that could serve without the peers that refuse it, alone or with other wiped members, records the refusal in the file
// datadir.Refused. Otherwise it would serve again after each restart until such a peer reaches it.

// replaceAdvice is the remedy for a data directory that cannot be used in its cluster.
const replaceAdvice = "delete this data directory and start once with --join URL-OF-ANOTHER-MEMBER --replace"

// stopWhenRefused ends the node as soon as the guard has a reason to.
func (s *Server) stopWhenRefused(ctx context.Context, files env.FS) {
	select {
	case r := <-s.splitGuard.refused:
		s.post(func() { s.raft.Disowned(r.by, r.why) })
		if !r.permanent {
			return
		}
		if err := refusedfile.Record(files, fmt.Sprintf("member %x: %v", r.by, r.why)); err != nil {
			s.logger.Error("could not record the refusal: do not start the member on this data directory again", "error", err)
		}
	case <-ctx.Done():
	}
}

// recordedRefusal returns the refusal of an earlier run, or nil.
func recordedRefusal(files env.FS, id wal.Identity) error {
	reason, err := refusedfile.Load(files, id)
	if reason == "" {
		return err
	}
	return fmt.Errorf("%w in an earlier run: %s. To keep this directory as a separate cluster instead, stop the members that refuse it and "+
		"delete the file %s", raftnode.ErrDisowned, reason, files.MapPath(datadir.Refused))
}

// explainReplace starts the refusal of a data directory with the reason why --replace had no effect.
func (c *Config) explainReplace(err error) error {
	if !c.Replace || !errors.Is(err, raftnode.ErrDisowned) && !errors.Is(err, errOtherFlags) && !errors.Is(err, raftnode.ErrForeignData) {
		return err
	}
	return fmt.Errorf("--replace is ignored because %s is not empty: to replace the member, delete that directory first. %w", c.DataDir, err)
}

// separateCluster is the refusal of a single-member cluster whose flags make it a member of another cluster.
func separateCluster(cfg *Config, own, other uint64) error {
	return fmt.Errorf("data directory %s holds a separate single-member cluster (%x), but the other members that the flags name run as "+
		"cluster %x. The directory may hold the only copy of its writes. To rejoin the others, move it aside and start once with "+
		"--join URL-OF-ANOTHER-MEMBER --replace. A snapshot cannot restore one member of a running cluster. To run the separate cluster, start "+
		"it without --initial-cluster and --join", cfg.DataDir, own, other)
}

// namesMemberAt reports whether the flags name another member with these peer URLs. --join may have client URLs, so only its hosts count.
func (c *Config) namesMemberAt(urls []string) bool {
	for _, join := range c.Join {
		for _, u := range urls {
			if peerurl.SameHost(join.String(), u) {
				return true
			}
		}
	}
	return peerurl.Overlap(c.otherPeerURLs(), urls)
}

// otherPeerURLs returns the URLs of all other members in --initial-cluster.
func (c *Config) otherPeerURLs() (urls []string) {
	for _, m := range c.InitialCluster {
		if m.Name != c.Name {
			urls = append(urls, sortedURLs(m.PeerURLs)...)
		}
	}
	return urls
}
