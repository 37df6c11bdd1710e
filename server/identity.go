package server

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/wire/peerurl"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// founding is what the flags say about the cluster: who its first members are, and which one starts here. Ids are
// hashes of the peer URLs and the cluster's token, so that every member derives the same ones on its own and clusters
// with other tokens never mix.
type founding struct {
	clusterID, memberID uint64
	members             []apply.Member
	joins               bool // the cluster runs already, and members are those that it has
	restored            bool // this is the first start of a single-member cluster that quorumctl made
	// inherited is set if a takeover or --force-new-cluster created the member. Its bootstrap flags describe the former cluster, and are
	// ignored, as etcd ignores them.
	inherited bool
}

func newFounding(cfg Config) founding {
	var f founding
	var ids []byte
	for _, m := range cfg.InitialCluster {
		urls := sortedURLs(m.PeerURLs)
		id := foundingID(urls, cfg.InitialClusterToken)
		f.members = append(f.members, apply.Member{ID: id, Name: m.Name, PeerURLs: urls})
		if m.Name == cfg.Name {
			f.memberID = id
		}
	}
	slices.SortFunc(f.members, func(a, b apply.Member) int { return strings.Compare(hexID(a.ID), hexID(b.ID)) })
	for i := range f.members {
		ids = binary.BigEndian.AppendUint64(ids, f.members[i].ID)
		// Names and client URLs are what each member says of itself once it runs.
		f.members[i].Name = ""
	}
	f.clusterID = shortHash(string(ids), cfg.InitialClusterToken)
	return f
}

// nameAt is what --initial-cluster calls the member with these URLs, for the log: a member says its name itself once it runs, and
// the log is read when it does not.
func (c *Config) nameAt(urls []string) string {
	for _, m := range c.InitialCluster {
		if peerurl.Overlap(sortedURLs(m.PeerURLs), urls) {
			return m.Name
		}
	}
	return ""
}

func foundingID(peerURLs []string, token string) uint64 {
	return shortHash(strings.Join(peerURLs, "\n"), token)
}

// shortHash is never 0, which raft takes for nobody.
func shortHash(parts ...string) uint64 {
	h := sha256.New()
	for _, p := range parts {
		h.Write(binary.BigEndian.AppendUint64(nil, uint64(len(p))))
		h.Write([]byte(p))
	}
	return max(1, binary.BigEndian.Uint64(h.Sum(nil)))
}

// settle decides who starts here: the member that the data directory belongs to, unless the flags are for another one, or a founding
// member when the directory is empty.
func (f founding) settle(ctx context.Context, cfg Config, files env.FS, others surveyor, logger hclog.Logger) (founding, error) {
	id, err := wal.LoadIdentity(files)
	if errors.Is(err, fs.ErrNotExist) {
		return f, errors.Join(cfg.ValidateBootstrap(), nestedData(&cfg))
	}
	if errors.Is(err, wal.ErrIdentityLost) {
		return f, nil // the node refuses it, and says what is left to do
	}
	if err != nil {
		return f, err
	}
	if err := recordedRefusal(files, id); err != nil {
		return f, err
	}
	own, err := ownerOf(id, files)
	if err != nil {
		return f, err
	}
	check := flagCheck{own, &cfg, others, logger}
	if f.inherited {
		if len(own.urls()) > 0 {
			check.warnMoved(ctx)
		}
	} else if err := check.run(ctx); err != nil {
		return f, cmp.Or(ctx.Err(), err) // an interrupted survey proves nothing
	}
	f.clusterID, f.memberID, f.restored = id.ClusterID, id.MemberID, own.neverRan && len(own.members) == 1
	return f, nil
}

func hexID(id uint64) string { return fmt.Sprintf("%016x", id) }
