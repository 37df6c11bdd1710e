package bootstrap

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/internal/wire/refusedfile"
	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// Directory is what [Inspect] found in a data directory.
type Directory struct {
	takeover.Directory
	// Unusable is set if the directory is unreadable or ambiguous, does not fit --wal-dir, or has a member's files without its identity.
	Unusable error
	// Owner is nil unless the directory belongs to a QuorumKV member.
	Owner *Owner
	// Subdirectories are the data directories directly below a directory that has no data itself. A restore for several members, or a copy
	// into an existing directory, puts the data there.
	Subdirectories []string
}

// Owner is the member to which a data directory belongs.
type Owner struct {
	Identity
	// Members is the last membership that the member has recorded, and Changed is set if that is not First.
	Members []apply.Member
	Changed bool
	// NeverRan is set if quorumctl made the directory, and no member has started on it.
	NeverRan bool
	// Refused is set if peers refused the directory in an earlier run.
	Refused error
}

// Inspect reads a data directory, and changes nothing.
func Inspect(c takeover.Config) (d Directory) {
	if d.Directory, d.Unusable = takeover.Inspect(c); d.Unusable != nil || d.needsTakeover() {
		return d
	}
	switch id, err := wal.LoadIdentity(d.Files); {
	case err == nil:
		d.Owner, d.Unusable = readOwner(id, d.Files)
	case errors.Is(err, wal.ErrIdentityLost):
		d.Unusable = fmt.Errorf("%w; %s", err, raftnode.IdentityAdvice)
	case !errors.Is(err, fs.ErrNotExist):
		d.Unusable = err
	default:
		if err := raftnode.Vacant(d.Files, d.Path); !errors.Is(err, fs.ErrNotExist) {
			d.Unusable = err
		}
		names, _ := c.Files.List("") // takeover.Inspect has read it, unless it does not exist yet
		d.Subdirectories = slices.DeleteFunc(names, func(name string) bool { return !isDataDirectory(c.Files, name) })
	}
	return d
}

// needsTakeover reports whether the directory has etcd's data, or a switch that a start has to finish.
func (d Directory) needsTakeover() bool {
	return d.Layout == datadir.EtcdData || d.Layout == datadir.EtcdDatabaseOnly || d.Layout == datadir.Switching
}

func readOwner(id wal.Identity, files env.FS) (*Owner, error) {
	first, err := apply.DecodeMembers(id.Bootstrap)
	if err != nil {
		return nil, fmt.Errorf("initial membership in the identity file: %w", err)
	}
	o := &Owner{Identity: Identity{Cluster: id.ClusterID, ID: id.MemberID, First: first}, Members: first}
	if list, err := wal.LoadMemberList(files); err == nil { // the node reports a corrupt list
		if members, err := apply.DecodeMembers(list); err == nil {
			o.Members, o.Changed = members, true
		}
	}
	reason, err := refusedfile.Load(files, id)
	if err != nil {
		return nil, err
	}
	if reason != "" {
		o.Refused = fmt.Errorf("%w in an earlier run: %s. To keep this directory as a separate cluster instead, stop the members that refuse "+
			"it and delete the file %s", raftnode.ErrDisowned, reason, files.MapPath(datadir.Refused))
	}
	names, err := files.List("")
	o.NeverRan = !slices.Contains(names, datadir.Peers)
	return o, err
}

// peerURLs returns the member's own peer URLs, or none if it was removed.
func (o *Owner) peerURLs() []string { return PeerURLsOf(o.Members, o.ID) }

// restoredAlone reports whether quorumctl made the directory as a single-member cluster, and its membership has not changed since. Only
// quorumctl records the name of a lone first member: a bootstrap records no names, and a member that joined has peers in that list.
func (o *Owner) restoredAlone() bool { return len(o.First) == 1 && o.First[0].Name != "" && !o.Changed }

// PeerURLsOf returns the peer URLs of a member, or none if it is not in the list.
func PeerURLsOf(members []apply.Member, id uint64) []string {
	if i := slices.IndexFunc(members, func(m apply.Member) bool { return m.ID == id }); i >= 0 {
		return members[i].PeerURLs
	}
	return nil
}

// isDataDirectory recognizes a data directory of QuorumKV or of etcd. Files and unreadable directories, such as lost+found, are neither.
func isDataDirectory(files env.FS, dir string) bool {
	names, _ := files.List(dir)
	etcd, _ := files.List(path.Join(dir, datadir.Etcd))
	return slices.Contains(names, datadir.Identity) && slices.Contains(names, datadir.HardState) || slices.Contains(etcd, "snap")
}
