package takeover

import (
	"cmp"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"reflect"
	"slices"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/etcddir"
	"github.com/quorumkv/quorumkv/internal/wire/fencefile"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/founding"
	"github.com/quorumkv/quorumkv/storage/wal"
)

// format is the version of the JSON documents in this file, on disk and between members. See docs/internals/formats.md.
const format = 1

// maxDocumentBytes bounds what is read from a JSON file.
const maxDocumentBytes = 1 << 20

// Position identifies an entry of etcd's log.
type Position struct {
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
}

// compare orders the ends of logs by Raft's election restriction.
func (p Position) compare(other Position) int {
	return cmp.Or(cmp.Compare(p.Term, other.Term), cmp.Compare(p.Index, other.Index))
}

// Offer describes the data that a voter brings to a takeover.
type Offer struct {
	Format int `json:"format"`
	// Incarnation is random, and is kept as long as the other fields do not change.
	Incarnation uint64 `json:"incarnation"`
	// ClusterID, MemberID and Voters are etcd's.
	ClusterID uint64         `json:"clusterID"`
	MemberID  uint64         `json:"memberID"`
	Voters    []apply.Member `json:"voters"`
	// Last is the end of the WAL. Commit is the last entry that is known to be committed, and CommitSum is its checksum.
	Last      Position `json:"last"`
	Commit    Position `json:"commit"`
	CommitSum uint32   `json:"commitSum"`
	// RestoreHash identifies the snapshot of a member that was restored and has not served since; otherwise it is empty.
	RestoreHash string `json:"restoreHash,omitempty"`
	// Staged is set if [Restore] created the directory, which then has a converted state and no files of etcd.
	Staged bool `json:"staged,omitempty"`
}

// sameData reports whether two offers differ at most in their incarnation.
func (o Offer) sameData(other Offer) bool {
	other.Incarnation = o.Incarnation
	return reflect.DeepEqual(o, other)
}

// voter returns a voter by its ID.
func (o Offer) voter(id uint64) apply.Member {
	if i := slices.IndexFunc(o.Voters, func(m apply.Member) bool { return m.ID == id }); i >= 0 {
		return o.Voters[i]
	}
	return apply.Member{ID: id}
}

// peers returns the other voters.
func (o Offer) peers() []apply.Member { return without(o.Voters, o.MemberID) }

// former describes the cluster that --force-new-cluster replaces on this member.
func (o Offer) former() fencefile.Former {
	return fencefile.Former{ClusterID: o.ClusterID, Self: o.voter(o.MemberID), LastTerm: o.Last.Term, LastIndex: o.Last.Index, Peers: o.peers()}
}

func without(members []apply.Member, id uint64) []apply.Member {
	return slices.DeleteFunc(slices.Clone(members), func(m apply.Member) bool { return m.ID == id })
}

// Decision describes the cluster that a takeover or --force-new-cluster has created. Each initial member keeps it and serves it.
type Decision struct {
	Format          int    `json:"format"`
	ClusterID       uint64 `json:"clusterID"`
	FormerClusterID uint64 `json:"formerClusterID"`
	// Forced is set if --force-new-cluster dropped the other members of the former cluster.
	Forced bool `json:"forced,omitempty"`
	// Winner is the member that has the state.
	Winner  uint64         `json:"winner"`
	Members []apply.Member `json:"members"`
	// Offers are sorted by member ID. The list is empty if the former cluster ran QuorumKV.
	Offers []Offer `json:"offers,omitempty"`
	// Base is the entry after which the new log begins, and Level is the cluster version of the state.
	Base  Position `json:"base"`
	Level int      `json:"level"`
	// LeaseCheckpoints has the seconds that remained of leases in etcd, by ID. Earlier releases ignore it.
	LeaseCheckpoints map[int64]int64 `json:"leaseCheckpoints,omitempty"`
}

// newDecision derives the cluster ID from the offers, so that the peer handshake separates the members of different decisions.
func newDecision(winner Offer, members []apply.Member, offers []Offer) Decision {
	d := Decision{Format: format, FormerClusterID: winner.ClusterID, Winner: winner.MemberID, Members: members, Offers: offers}
	sum := sha256.Sum256(encode(d))
	d.ClusterID = max(1, binary.BigEndian.Uint64(sum[:]))
	return d
}

// offerOf returns a member's offer.
func (d Decision) offerOf(member uint64) (Offer, bool) {
	i := slices.IndexFunc(d.Offers, func(o Offer) bool { return o.MemberID == member })
	if i < 0 {
		return Offer{}, false
	}
	return d.Offers[i], true
}

func (d Decision) cluster() founding.Cluster {
	return founding.Cluster{ID: d.ClusterID, Members: d.Members}
}

func (d Decision) base() founding.Base {
	conf := &raftpb.ConfState{}
	for _, m := range d.Members {
		conf.Voters = append(conf.Voters, m.ID)
	}
	return founding.Base{Snapshot: wal.Snapshot{Index: d.Base.Index, Term: d.Base.Term, ConfState: conf}, Level: d.Level}
}

// Status is what a member tells its peers. Either Offer or Decision is set.
type Status struct {
	Offer *Offer `json:"offer,omitempty"`
	// Refusal is the reason why this member, as the winner, does not accept the offers.
	Refusal  string    `json:"refusal,omitempty"`
	Decision *Decision `json:"decision,omitempty"`

	// Earlier releases neither send nor read the remaining fields.

	// Waiting is the reason why the member has not switched yet, such as a missing voter. It is never empty beside an offer.
	Waiting string `json:"waiting,omitempty"`
	// Accepted has the incarnations of all offers, if the member's last poll has returned them and they have passed its checks.
	Accepted []uint64 `json:"accepted,omitempty"`
	// Content describes the keys in etcd's database. It is not part of the offer, because etcd can change it without changing its WAL.
	Content *etcddir.Content `json:"content,omitempty"`
	// Bytes estimates the size of the member's data after a conversion.
	Bytes int64 `json:"bytes,omitempty"`
}

// Encode returns the document for peers, which is empty without an offer or a decision.
func (s Status) Encode() []byte {
	if s.Offer == nil && s.Decision == nil {
		return nil
	}
	return encode(s)
}

// decodeStatus reads a peer's document.
func decodeStatus(document []byte) (s Status, err error) {
	if err := json.Unmarshal(document, &s); err != nil {
		return Status{}, err
	}
	if s.Offer != nil && s.Offer.Format != format || s.Decision != nil && s.Decision.Format != format {
		return Status{}, fmt.Errorf("it does not use takeover format %d: install the same version on all members", format)
	}
	return s, nil
}

func encode[T Offer | Decision | Status](v T) []byte {
	document, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		panic(err) // these types have only numbers and strings
	}
	return append(document, '\n')
}

// load reads a JSON file. The error matches fs.ErrNotExist if the file is missing.
func load[T Offer | Decision](files env.FS, name string) (v T, err error) {
	document, err := env.ReadFile(files, name, maxDocumentBytes)
	if err != nil {
		return v, err
	}
	var header struct{ Format int }
	if err := json.Unmarshal(document, &header); err != nil {
		return v, fmt.Errorf("read %s: %w", name, err)
	}
	if header.Format != format {
		return v, fmt.Errorf("read %s: format version %d is not supported by this release", name, header.Format)
	}
	if err := json.Unmarshal(document, &v); err != nil {
		return v, fmt.Errorf("read %s: %w", name, err)
	}
	return v, nil
}
