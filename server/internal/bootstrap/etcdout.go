package bootstrap

import (
	"errors"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

// whyNoEtcd is for people who look for the reason.
const whyNoEtcd = `QuorumKV keeps its data in this directory.

This file prevents etcd from starting here by mistake. etcd would create an empty store, and Kubernetes would then stop every workload
that is missing from it. To migrate back to etcd, see docs/migrate-from-etcd.md#migrate-back-to-etcd.
`

// BlockEtcd makes sure that an etcd which is started on the data directory by mistake exits. Call it once the node is open.
func (m *Member) BlockEtcd() error {
	if m.Dir.Nested {
		return m.Dir.Started()
	}
	if err := keepEtcdOut(m.Dir.Files); err != nil { // the member itself can do without it
		m.config.Logger.Warn("failed to create the file that prevents etcd from starting on this data directory by mistake", "error", err)
	}
	return nil
}

// keepEtcdOut puts a file where etcd expects its directory "member".
func keepEtcdOut(files env.FS) error {
	names, err := files.List("")
	if err != nil || slices.Contains(names, datadir.Etcd) {
		return err
	}
	f, err := files.Create(datadir.Etcd, int64(len(whyNoEtcd)))
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte(whyNoEtcd), 0)
	return errors.Join(err, f.Close())
}
