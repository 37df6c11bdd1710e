// Package fencefile reads and writes the file datadir.Supersedes, which lists the clusters that a cluster has replaced. A member refuses
// the members of those clusters, which then stop.
//
// The first line of the file is the CRC-32 of the rest, which is JSON. The file names the cluster that it belongs to, and is ignored in a
// directory of any other cluster. It can therefore be written before the identity, and copied between the members of one cluster.
package fencefile

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

const (
	// format is the version of the file. See docs/internals/formats.md.
	format = 1
	// maxClusters is the number of cluster IDs that are kept.
	maxClusters = 8
	// maxBytes bounds what is read from the file.
	maxBytes = 1 << 20
)

// Fence is the content of the file.
type Fence struct {
	// Clusters has the IDs of the replaced clusters, oldest first.
	Clusters []uint64 `json:"supersedes"`
	// Pending is set until a start has found that this cluster has no quorum. A pending fence refuses nobody.
	Pending *Former `json:"pending,omitempty"`
}

// Former describes the cluster that a member's data comes from.
type Former struct {
	ClusterID uint64 `json:"clusterID"`
	// Self is the member that had the data, and LastTerm and LastIndex are the end of its Raft log. LastTerm is 0 if it is not known.
	Self      apply.Member   `json:"self"`
	LastTerm  uint64         `json:"lastTerm,omitempty"`
	LastIndex uint64         `json:"lastIndex"`
	Peers     []apply.Member `json:"peers"`
}

// HasOtherVoters reports whether the cluster had a voter besides Self. Only then can it have acknowledged a write that never reached Self.
func (f Former) HasOtherVoters() bool {
	return slices.ContainsFunc(f.Peers, func(m apply.Member) bool { return !m.Learner })
}

type document struct {
	Format    int    `json:"format"`
	ClusterID uint64 `json:"clusterID"`
	Fence
}

// Write replaces the file atomically and durably. It keeps the latest maxClusters IDs.
func Write(files env.FS, cluster uint64, f Fence) error {
	f.Clusters = f.Clusters[max(0, len(f.Clusters)-maxClusters):]
	body, err := json.MarshalIndent(document{format, cluster, f}, "", "  ")
	if err != nil {
		return err
	}
	body = append(body, '\n')
	return env.WriteFile(files, datadir.Supersedes, fmt.Appendf(nil, "%s\n%s", checksum(body), body))
}

// Load returns the fence of a cluster, which is empty if the directory has none.
//
// A fence that is still pending after the member has run is dropped: a release without fences started the member, and the former members
// may have rejoined since.
func Load(files env.FS, cluster uint64) (Fence, error) {
	content, err := env.ReadFile(files, datadir.Supersedes, maxBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return Fence{}, nil
	}
	if err != nil {
		return Fence{}, err
	}
	sum, body, _ := bytes.Cut(content, []byte("\n"))
	var d document
	switch {
	case string(sum) != checksum(body), json.Unmarshal(body, &d) != nil:
		return Fence{}, errors.New("the file is corrupt")
	case d.Format != format:
		return Fence{}, fmt.Errorf("format version %d is not supported by this release", d.Format)
	case d.ClusterID != cluster:
		return Fence{}, nil
	case d.Pending != nil:
		if ran, err := env.Exists(files, datadir.Peers); ran || err != nil {
			return Fence{}, err
		}
	}
	return d.Fence, nil
}

func checksum(body []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(body)) }
