package uiapi

// Link is one direction between two members, which are given by ID. Raft needs both directions, because a member sends only over the
// connections that it has dialed.
type Link struct {
	From      string    `json:"from"`
	To        string    `json:"to"`
	State     LinkState `json:"state"`
	RoundTrip float64   `json:"roundTrip"` // median in ms; 0 if it was not measured
}

// LinkState says whether one member's pings to another return.
type LinkState string

const (
	LinkUp      LinkState = "up"
	LinkDown    LinkState = "down"
	LinkUnknown LinkState = "unknown" // the dialing member is unreachable, its pings have failed only briefly, or only large ones fail
)

// Links has an entry for each ordered pair of members, except from a member whose first response is still awaited.
type Links []Link

// Find returns the zero value if there is no entry.
func (links Links) Find(from, to string) Link {
	for _, l := range links {
		if l.From == from && l.To == to {
			return l
		}
	}
	return Link{}
}
