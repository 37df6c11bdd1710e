package uiapi

import "github.com/quorumkv/quorumkv/internal/zones"

// ClusterStatus is the cluster as one member sees it.
type ClusterStatus struct {
	Health
	Cluster string   `json:"cluster"`
	Self    string   `json:"self"`
	Leader  *Leader  `json:"leader"` // nil without a leader
	Members []Member `json:"members"`
	Reads   *Rate    `json:"reads"` // nil if not known yet
	Writes  *Rate    `json:"writes"`
	Failed  float64  `json:"failed"` // reads and writes per second that return an error
	Events  []Event  `json:"events"` // newest first
	Store   *Store   `json:"store"`  // nil if the member has no state to serve

	// Zones is absent if no member has a zone.
	Zones []zones.Zone `json:"zones,omitempty"`
	Links Links        `json:"links,omitempty"`

	// The QuorumKV version of the reporting member, and the version of the etcd API that it implements.
	Version     string `json:"version"`
	EtcdVersion string `json:"etcdVersion"`
}

// Store is the size of the reporting member's store.
type Store struct {
	QuotaUsed int64 `json:"quotaUsed"` // in bytes
	Quota     int64 `json:"quota"`     // 0 means no limit
	Keys      int64 `json:"keys"`
	Revision  int64 `json:"revision"`
}

// Health summarizes the state of the cluster, and what an operator should do about it.
type Health struct {
	State    State  `json:"state"`
	Headline string `json:"headline"`
	Meaning  string `json:"meaning"` // the effect on clients
	Tasks    []Task `json:"tasks"`
	// Delayed is set in the state Attention if the cluster is not known to complete writes.
	Delayed bool `json:"delayed,omitempty"`

	QuorumLost bool `json:"-"`
}

// State is the severity of a [Health].
type State string

const (
	Well      State = "well"
	Attention State = "attention" // clients are served, but an operator has to look
	Down      State = "down"      // some requests are not served
)

// Task is a problem and its remedy.
type Task struct {
	Who  string `json:"who"` // the name of a member, or ""
	What string `json:"what"`
	Do   string `json:"do"`             // "" if What includes the remedy
	Link string `json:"link,omitempty"` // the https URL of a page in the manual
}

// Leader is the current leader.
type Leader struct {
	Name  string `json:"name"`
	Since int64  `json:"since"`
	Term  uint64 `json:"term"`
}

// Member is the status of one member.
type Member struct {
	ID       string        `json:"id"`
	Name     string        `json:"name"`
	URL      string        `json:"url"`     // of its web UI; "" if unknown
	Address  string        `json:"address"` // its first client URL, or its first peer URL if it has never started
	Leads    bool          `json:"leads"`
	Votes    bool          `json:"votes"`
	Answers  bool          `json:"answers"`
	Silent   int64         `json:"silent"` // the time since which it is unreachable
	Longer   bool          `json:"longer"` // it may have become unreachable before Silent
	Ready    bool          `json:"ready"`
	Behind   uint64        `json:"behind"` // apply lag in entries
	Started  int64         `json:"started"`
	Version  string        `json:"version"`
	File     int64         `json:"file"`  // size of the backend in bytes
	Free     uint64        `json:"free"`  // free disk space in bytes
	Disk     uint64        `json:"disk"`  // disk size in bytes; 0 if unknown
	Fsync    float64       `json:"fsync"` // 99th percentile of its recent WAL syncs in ms; 0 if there were none
	Ends     []Certificate `json:"ends"`
	Problems []string      `json:"problems"`

	// KeepsUp is set if the member can complete writes and has the leader's recent entries.
	KeepsUp bool `json:"keepsUp"`
	// Unfit says why KeepsUp is not set, such as "is low on disk space". Failed is set if that is a fault, and not just missing evidence.
	Unfit  string `json:"unfit,omitempty"`
	Failed bool   `json:"failed,omitempty"`
	// Obstacle is the reason why a reachable member cannot complete writes, such as "not replicating", or "".
	Obstacle string `json:"obstacle"`

	Zone string `json:"zone,omitempty"`
	// Priority is absent if it is unknown, or if all members have the default.
	Priority *uint32 `json:"priority,omitempty"`

	// ReachesLeader is set for a member that the leader can reach and the reporting member cannot.
	ReachesLeader bool `json:"-"`
}

// Certificate is the expiry of one of a member's certificates.
type Certificate struct {
	Side string `json:"side"`
	What string `json:"what"`
	End  int64  `json:"end"`
	Warn bool   `json:"warn"` // the member warns about the expiry
}

// Rate is the current throughput and latency, over all members.
type Rate struct {
	PerSecond float64 `json:"perSecond"`
	Median    float64 `json:"median"` // latency in ms
	Slow      float64 `json:"slow"`   // 99th percentile latency in ms
}

// Event is an entry of the event history.
type Event struct {
	Time     int64  `json:"time"`
	Text     string `json:"text"`
	Election bool   `json:"election,omitempty"` // a leader was elected
}

// Hour holds the time series of the last hour, oldest value first. They are shorter if all members started less than an hour ago.
type Hour struct {
	Start  int64     `json:"start"`
	Step   int64     `json:"step"`  // in ms
	Reads  []float64 `json:"reads"` // per second
	Writes []float64 `json:"writes"`
	Slow   []float64 `json:"slow"` // 99th percentile latency of reads and writes in ms; 0 if there were none
}
