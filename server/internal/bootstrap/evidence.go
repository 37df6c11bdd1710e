package bootstrap

import (
	"github.com/quorumkv/quorumkv/internal/takeover"
	"github.com/quorumkv/quorumkv/storage/apply"
)

// Question is something that [Decide] needs to know, and that takes DNS lookups or calls to other members to find out.
type Question int

// Each question fills the field of [Evidence] with the same name.
const (
	askFence Question = iota + 1
	askAddresses
	askNamedCluster
	askOwnCluster
	askOccupant
	askNewMember
	askEtcd
)

// Evidence has the answers so far. A field is nil until its question has been asked.
type Evidence struct {
	// Fence is the survey of the cluster from which this member was recovered, if there is one.
	Fence *fenceCheck
	// Addresses compares the flags with the membership in the directory.
	Addresses *addresses
	// NamedCluster is any working cluster among the members that the flags name.
	NamedCluster *survey
	// OwnCluster is the directory's own cluster, among its peers and the members that the flags name.
	OwnCluster *survey
	// Occupant is the process at the peer URLs that the directory has for this member.
	Occupant *occupant
	// NewMember is the check of the flags that apply only to an empty directory. It may resolve host names.
	NewMember *struct{ Err error }
	// Etcd describes the other members of --initial-cluster that run etcd or wait to take over its data.
	Etcd *[]string
}

type fenceCheck struct {
	takeover.Fence
	Err error // the former cluster still works, or has newer data
}

// place says whose peer URLs some URLs are, in a list of members.
type place int

const (
	nobodys place = iota
	own           // this member's
	former        // this member's in its first membership only
	taken         // another member's
)

type addresses struct {
	// Advertised is the place of --initial-advertise-peer-urls, and Entry the place of this member's entry in --initial-cluster.
	Advertised, Entry place
	// Strangers are the other entries of --initial-cluster that the cluster has never had.
	Strangers []apply.Member
}

// survey is the response of a cluster that has a quorum.
type survey struct {
	// Cluster is 0 if there was no response.
	Cluster uint64
	// Withheld is set if a cluster has a quorum but lists nothing, because authentication is on and it has no member at this member's URLs.
	Withheld bool
	// Unidentified describes the members in the flags that are running but cannot be queried. It is set only if Cluster is 0.
	Unidentified []string
	// Place is where that cluster has the URLs that the flags claim.
	Place place
	// SameName is set if the member has the name in the flags, according to that cluster or else to the state file.
	SameName bool
}

type occupant struct {
	Member uint64 // 0 if no member runs there
	Self   bool   // the URL leads to this process
}
