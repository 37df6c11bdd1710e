package uiapi

import "encoding/json"

// Clients describes what clients do and hold. A part that the user may not see is absent. A part that is unavailable is null, and
// Problems has the reason.
type Clients = clients[[]BusyPrefix, *Leases, []Watch, []SlowRequest]

// RawClients is Clients with parts that are already encoded, which lets a member distinguish absent, null and empty.
type RawClients = clients[json.RawMessage, json.RawMessage, json.RawMessage, json.RawMessage]

type clients[B, L, W, S any] struct {
	Busiest  B                 `json:"busiest,omitempty"`
	Leases   L                 `json:"leases,omitempty"`
	Watches  W                 `json:"watches,omitempty"`
	Slow     S                 `json:"slow,omitempty"`
	Problems map[string]string `json:"problems,omitempty"` // by the name of the part
}

// BusyPrefix is the traffic below a key prefix, per second, over all reachable members.
type BusyPrefix struct {
	Prefix       []byte  `json:"prefix"` // empty for keys without a slash
	Reads        float64 `json:"reads"`
	Writes       float64 `json:"writes"`
	BytesRead    float64 `json:"bytesRead"`
	BytesWritten float64 `json:"bytesWritten"`
}

// SlowRequest is a request that the reporting member has recorded as slow. Durations are in ms.
type SlowRequest struct {
	Time          int64   `json:"time"` // of its start
	Took          float64 `json:"took"`
	Phases        []Phase `json:"phases"` // longest first, without those below 1% of Took
	Client        string  `json:"client"` // its address; "" for the member's own requests
	User          string  `json:"user"`
	Method        string  `json:"method"`    // such as "Range"
	Keys          Range   `json:"keys"`      // End is etcd's range_end; First is empty for a request without keys
	Truncated     bool    `json:"truncated"` // Keys may have been cut off
	ResponseBytes int     `json:"responseBytes"`
	Error         string  `json:"error"`
	TraceID       string  `json:"traceId"`
}

// Phase is the time that a [SlowRequest] spent in one stage.
type Phase struct {
	Name string  `json:"name"`
	Took float64 `json:"took"`
}

// Watch is a client that watches keys through the reporting member.
type Watch struct {
	Client string  `json:"client"` // its address
	User   string  `json:"user"`
	Ranges []Range `json:"ranges"`
}

// Leases lists the leases that a user may see, and the locks and elections that are held with them.
type Leases struct {
	Leases []Lease `json:"leases"`
	More   int     `json:"more"` // the number of leases that are not listed
	Queues []Queue `json:"queues"`
}

// Lease is a lease with a preview of its keys.
type Lease struct {
	ID       string   `json:"id"`      // hexadecimal
	Granted  int64    `json:"granted"` // TTL in seconds
	Left     int64    `json:"left"`
	Keys     [][]byte `json:"keys"`
	MoreKeys int      `json:"moreKeys,omitempty"` // the number of keys that are not listed
}

// Queue is a lock or an election. Each of etcd's clients queues with one key below the name, and the oldest key wins.
type Queue struct {
	Name    []byte   `json:"name"`
	Waiting []Waiter `json:"waiting"` // the first one holds the lock or is the leader
}

// Waiter is a client in a [Queue].
type Waiter struct {
	Lease string `json:"lease"`
	Left  int64  `json:"left"`
	Since int64  `json:"since"` // the create revision of its key
	Value []byte `json:"value"` // the value of a candidate in an election
	// The address and the user of the client that last renewed the lease. They are sent only to users with the root role.
	Client string `json:"client,omitempty"`
	User   string `json:"user,omitempty"`
}
