package takeover

import (
	"context"
	"math/rand/v2"
	"path/filepath"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
)

// Config has the member's flags, and what this package needs from the server.
type Config struct {
	// Files is the directory DataDir, which the caller must lock before anything is changed.
	Files           env.FS
	DataDir, WALDir string
	// EtcdLayout gives a new directory the layout below member/.
	EtcdLayout bool
	// Force is --force-new-cluster.
	Force bool
	// ExactRevisions is --exact-revisions: Force keeps the revision and the history, even if it may lose writes.
	ExactRevisions bool
	// DropV2Keys is --drop-v2-keys: a takeover discards the keys of etcd's v2 API instead of refusing.
	DropV2Keys bool
	// BallastBytes is --disk-ballast-bytes, from which the threshold of the NOSPACE alarm follows.
	BallastBytes int64
	// Name and PeerURLs describe this member, and Others the other entries of --initial-cluster.
	Name     string
	PeerURLs []string
	Others   []apply.Member

	Prober Prober
	// AskEtcd is [transport.Newcomer.AskEtcd]. Only [Check] uses it.
	AskEtcd func(ctx context.Context, url, path string, body []byte) ([]byte, error)
	// Publish sets what the peer port serves. Its first call means that the start may take long, and that the server should respond to peers
	// and liveness probes meanwhile.
	Publish func(Status)

	Backend  backend.Options
	Rand     *rand.Rand
	Together func(...func())
	Logger   hclog.Logger
}

func (c Config) path(name string) string { return filepath.Join(c.DataDir, filepath.FromSlash(name)) }
