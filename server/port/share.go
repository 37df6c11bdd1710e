package port

import "fmt"

const (
	// largestCluster is raftnode's limit on voters and learners together. It holds for any --max-learners.
	largestCluster = 64
	// connectionsPerPeer is how many connections each member keeps open to every other member.
	connectionsPerPeer = 3

	// A member keeps a number of open files for itself and its peers. Half of them are for the connections that peers open to it. The
	// other half is for its connections to the peers, and some 30 files for the WAL, the state, snapshots, scrubbing and listeners.
	//
	// It keeps the open file limit divided by ownShare, within these bounds. The upper bound fits the largest cluster, with a reserve for
	// members that join or reconnect.
	minOwnDescriptors = 128
	maxOwnDescriptors = 10 * largestCluster
	ownShare          = 8

	// ampleDescriptors is the open file limit from which on the peers' share no longer grows.
	ampleDescriptors = ownShare * maxOwnDescriptors
)

// ShareOut divides a number of descriptors between the connections of peers and those of clients, after the member's own.
func ShareOut(descriptors int) (peers, clients Share) {
	own := min(max(descriptors/ownShare, minOwnDescriptors), maxOwnDescriptors, descriptors/2)
	// Those that wait get some room of their own, so that each client can be heard before it is turned away.
	peers.Waiting = own / 8
	peers.Clients = own/2 - peers.Waiting
	rest := max(descriptors-own, 3)
	clients.Operators = min(max(rest/16, 1), 16)
	clients.Waiting = min(max(rest/8, 1), 64)
	clients.Clients = rest - clients.Operators - clients.Waiting
	return peers, clients
}

// peerPortFull explains why a peer port with that share rejects a connection. Both the member and the rejected peer log it.
func peerPortFull(s Share) string {
	if ample, _ := ShareOut(ampleDescriptors); s.Clients >= ample.Clients {
		return fmt.Sprintf("too many connections: the peer port's limit of %d is reached, which is more than any cluster needs; "+
			"check which other programs connect to this port", s.Clients)
	}
	return fmt.Sprintf("too many connections: this member's open file limit (ulimit -n) allows %d on its peer port, enough for %d members, "+
		"and even voters are rejected beyond that; raise the limit to at least %d and restart this member, or stop and remove learners",
		s.Clients, s.Clients/connectionsPerPeer+1, ampleDescriptors)
}
