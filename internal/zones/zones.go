// Package zones has the syntax of --zone and --leader-priority, and the form of a prediction about a zone outage.
package zones

// Zone is the prediction for one zone.
type Zone struct {
	Name   string `json:"name"`
	Voters int    `json:"voters"`
	// Margin is the number of voters that may fail after the loss of the zone. If it is negative, that loss may stop writes.
	Margin int `json:"margin"`
}
