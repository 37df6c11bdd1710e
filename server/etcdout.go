package server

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

// keepEtcdOut makes sure that etcd does not start on this data directory. It has the same flags, and ignores files that it does not know.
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
