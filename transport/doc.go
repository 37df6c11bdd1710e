// Package transport carries messages between the nodes of a cluster over gRPC.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Every peer has three outgoing streams, one for each class of traffic, and each stream has its own TCP connection:
// streams that share one also share its flow control and its writer, and a heartbeat would queue behind a snapshot.
//
//	control    votes, heartbeats, acknowledgements, read index, leader transfer, LeaseRenew, LeaseRenewed, LeaseRound,
//	           LeaseRoundAck, Committed
//	bulk       MsgApp, MsgSnap, Forward, ForwardRefused, LeaseSurvey, LeaseTable
//	snapshot   SnapshotFetch, SnapshotChunk, SnapshotFailed, LogFetch, LogPiece
//
// Messages of one class to one peer arrive in the order sent, as long as one stream lasts; raft relies on that for
// speed, never for safety. Anything may be lost: [Transport.Send] puts a message into a queue bounded in count and bytes
// and never waits. When the queue is full or the stream is down, the message is dropped and counted. Only one of the class snapshot
// waits for a stream: a member that starts without a state asks for one at once.
//
// # The handshake
//
// A stream opens with metadata that says who calls whom:
//
//	quorumkv-protocol      3
//	quorumkv-cluster       cluster id, hex
//	quorumkv-from          sender's member id, hex
//	quorumkv-to            the member id that the sender means to reach, hex
//	quorumkv-incarnation   32 hex digits, drawn when the sender's data directory was made
//	quorumkv-boot          the directory's boot epoch, and the nonces of its last runs, this one's last, hex
//	quorumkv-log           stored term and last index of the log at the start, hex; "repairing" for the index if it is damaged
//	quorumkv-class         control, bulk or snapshot
//	quorumkv-urls          where the sender can be reached: URLs with a space between them
//	quorumkv-level         the highest level of the replicated state that the sender's build understands
//	quorumkv-release       the sender's release; absent up to 0.5.0
//
// A peer that announces no release is pinged, and refused if it is older than 0.4.0 (release.go). The receiver refuses what does not fit with
// FailedPrecondition and a text that names the difference, also a level below the one that the cluster has reached
// ([Transport.RequireLevel]). Else it answers with its own incarnation, boot, log, urls, level and release. Both sides ask their node
// whether that run may speak for the member (Config.Admit). A receiver whose node says no for good answers DataLoss, and the
// sender's node hears of that (Config.Disowned). If the sender was removed from the cluster, the trailer says so:
//
//	quorumkv-refusal       removed
//
// A caller also describes the member that it is looking for, so that a member which lost its data directory can tell that it is expected
// ([Conflicts]). These keys are optional:
//
//	quorumkv-to-name       that member's name, query-escaped
//	quorumkv-waited        milliseconds since the caller lost its connection to that member, or learned its URLs
//	quorumkv-has-leader    "true" if the caller knows a leader
//
// Streams of an older run end when a newer one is accepted.
//
// # Who is a peer, and where
//
// [Transport.SetPeers] lists the peers with their URLs, as the node's state has them. A member that lags may not know its
// newest colleague, and could not learn of it if it refused its log entries, or if its votes did not reach it. So a caller that
// is not in the list is accepted when all else fits, and becomes a provisional peer at the URLs that it names. It is one until it
// has had no stream here for 5 minutes, or until the next SetPeers.
//
// A listed peer that calls is also looked for where it says that it is, after its listed URLs: it may have moved while it was
// down. What a caller says is no more than that. It changes nothing for other members, as each stream names whom it is for; it
// leads nobody out of TLS; and a refusal that comes from there goes to [Conflicts], not to Config.Disowned.
//
// # New members
//
// A process that wants to become a member is a [Newcomer]. It calls Introduce and then Join, on the same port. Introduce makes the
// member call it back at each of its URLs, with a Ping: it answers with a token of its own, so that nobody else is taken for it.
// The rest is for the [Reception] to decide.
//
// Newcomers may also found a cluster together. Each calls Found at all others, which agree if they have no data either, or none but that of
// the same founding.
//
// # What the receiver lets through
//
// Invariant: a message given to Config.Receive names the stream's authenticated sender as From, inside and out, and this
// member as To; its raft message is of a kind that travels between nodes. raft itself trusts its input: it would take a
// forged "entries are on disk" from the network for one of its own disk.
//
// # Wire format
//
// gRPC's length-prefixed messages, encoded by a codec of our own:
//
//	protobuf of the message | CRC-32C of it, 4 bytes, little endian
//
// TCP's checksum misses about one damaged segment in 65,536, and a flipped bit in a log entry is for ever.
//
// # Goroutines
//
// Outgoing, for each peer and class: the sender (runs for the peer's life: connects, drains the queue, reconnects), and
// while a stream is up a watcher that waits for its end and, on control, a pinger. Incoming, for each stream: gRPC's
// handler, and the receiver, which calls Config.Receive. All are started under Transport.running, end when the transport
// closes, and [Transport.Close] waits for them. A timer ends provisional peers. In a drill, messages that are late come from
// timers of package fault.
package transport
