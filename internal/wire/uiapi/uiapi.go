// Package uiapi declares the JSON messages that a member serves below /ui/. The web UI and `quorumctl top` both read them. A client
// may be older or newer than the member, so fields can be added but never renamed or retyped.
//
// POST /ui/stream takes a [StreamRequest] and responds with server-sent events:
//
//	page     Capabilities; always the first event
//	picture  ClusterStatus
//	hour     Hour
//	drill    Drill
//	clients  Clients, if the request asked for it
//	refused  Error; ends the stream
//	sign     an empty object, as a heartbeat
//
// The other endpoints take and return one message, or return an [Error]:
//
//	keys     ListRequest, Listing
//	history  HistoryRequest, History
//	drill    DrillRequest
//	busiest, leases, watches, slow  the parts of Clients, one each
//
// Points in time are in Unix milliseconds, and 0 if unknown.
package uiapi

// Path is the URL path of the web UI.
const Path = "/ui/"

// StreamRequest selects the optional events of a stream.
type StreamRequest struct {
	Clients bool `json:"clients"`
}

// Capabilities lists what an address offers in addition to the cluster status.
type Capabilities struct {
	Inside bool `json:"inside"` // keys, clients and drills are available; false on a metrics address
	Writes bool `json:"writes"` // keys can be changed and leases revoked
	// Clients equals Inside. quorumctl up to 0.5.0 reads it.
	Clients bool `json:"clients"`
	// Scenarios is nil if drills are disabled.
	Scenarios []Scenario `json:"scenarios"`
}

// Error explains why a request was refused.
type Error struct {
	Message string `json:"message"`
	Login   bool   `json:"login"` // logging in may help
}
