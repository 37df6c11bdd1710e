package server

import (
	"errors"
	"math"
	"net/url"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/audit"
	"github.com/quorumkv/quorumkv/server/compactor"
	"github.com/quorumkv/quorumkv/server/internal/slowlog"
	"github.com/quorumkv/quorumkv/server/internal/tracing"
	"github.com/quorumkv/quorumkv/server/ui"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// Values of Config.InitialClusterState.
const (
	ClusterStateNew      = "new"      // all of InitialCluster start together for the first time
	ClusterStateExisting = "existing" // this member joins a cluster that already runs
	ClusterStateAuto     = "auto"     // it founds the cluster with the others if all of them are new, and joins it otherwise
)

// Values of Config.LogFormat.
const (
	LogFormatJSON     = "json"
	LogFormatEtcdJSON = "etcd-json" // with the keys of etcd's log: level, ts, caller, msg
	LogFormatText     = "text"
)

const (
	defaultRequestBytes = 3 << 19
	defaultTxnOps       = 128
	defaultQuotaBytes   = 2 << 30

	minProgressInterval = 100 * time.Millisecond
	minScrubRateBytes   = 4 << 10
	minScrubInterval    = time.Second

	// maxElectionTimeout is etcd's bound: beyond it a cluster that lost its leader looks dead rather than slow.
	maxElectionTimeout = 50 * time.Second
	// maxRequestBytes is the largest request that members can pass on.
	maxRequestBytes = peerpb.MaxCommand
	// maxSocketPath is what the smallest sockaddr_un among our systems (macOS) leaves for a path.
	maxSocketPath = 103
	// A shorter drill token can be guessed; a longer one is no safer.
	minDrillsToken, maxDrillsToken = 8, 256
)

// ErrAdvertiseClientURLs says that the member listens where its configuration says but would announce the default
// address, which clients could not reach.
var ErrAdvertiseClientURLs = errors.New(
	"--advertise-client-urls is required when --listen-client-urls is set explicitly: give the URLs that clients use")

// Config holds the settings of one member. Start from [DefaultConfig], change fields, call [Config.Validate], and treat
// it as a value from then on. The logger is passed beside it. Each field has the name of the flag
// that sets it; errors of Validate use that name.
type Config struct {
	// Name (--name) is the member's human-readable name; default "default". It says which entry of InitialCluster is
	// this member, so two members of one cluster must not share it.
	Name string
	// DataDir (--data-dir) holds everything the member must not lose; default NAME.quorumkv in the working directory.
	// A member that loses it must be removed from the cluster and added again under a new id.
	DataDir string
	// WALDir (--wal-dir) holds the WAL instead of DataDir, usually on another disk; default none. It must be set from the first start.
	WALDir string
	// EtcdLayout makes a new data directory keep everything below member/, as etcd does, so that tools can remove or replace that folder.
	// It has no flag: the program sets it when it runs under the name etcd. An existing directory keeps its layout.
	EtcdLayout bool
	// ForceNewCluster (--force-new-cluster) makes this member, with its data, the only member of a new cluster; default off. It acts only
	// at the first of consecutive starts, and is refused while a quorum of the old cluster responds.
	ForceNewCluster bool
	// ExactRevisions (--exact-revisions) makes ForceNewCluster keep the revision and the history when it drops other voters; default off.
	// The revisions of lost writes are then issued again.
	ExactRevisions bool
	// DropV2Keys (--drop-v2-keys) takes over etcd's data although it has keys in the v2 store, which are lost; default off.
	DropV2Keys bool

	// ListenClientURLs (--listen-client-urls) are the addresses that serve clients: gRPC, and HTTP unless
	// ListenClientHTTPURLs is set. Default http://127.0.0.1:2379. http, https, unix or unixs; the host is an IP address or
	// localhost; port 0 takes any free port. Listening on 0.0.0.0 without access control opens all data to the network.
	ListenClientURLs []url.URL
	// AdvertiseClientURLs (--advertise-client-urls) are the client addresses the rest of the world is told; default
	// http://127.0.0.1:2379. Clients that synchronise their endpoints cannot connect when these are wrong. Port 0
	// stands for the port that ListenClientURLs got.
	AdvertiseClientURLs []url.URL
	// ListenPeerURLs (--listen-peer-urls) are the addresses that serve the other members; default
	// http://127.0.0.1:2380. Same form as ListenClientURLs.
	ListenPeerURLs []url.URL
	// AdvertisePeerURLs (--initial-advertise-peer-urls) are the peer addresses the other members use; default
	// http://127.0.0.1:2380. They may differ from ListenPeerURLs when something forwards in between. Port 0 stands for
	// the port that ListenPeerURLs got; the member then updates its peer URLs in the cluster after each start.
	AdvertisePeerURLs []url.URL
	// ListenClientHTTPURLs (--listen-client-http-urls) are addresses for HTTP only; when set, ListenClientURLs serve
	// gRPC only. Default none.
	ListenClientHTTPURLs []url.URL
	// ListenMetricsURLs (--listen-metrics-urls) are further addresses that serve metrics and health only, and with EnableUI the overview; default
	// none.
	ListenMetricsURLs []url.URL

	// ClientTLS and PeerTLS are for https and unixs URLs. ClientTLS is also for ListenClientHTTPURLs and ListenMetricsURLs.
	ClientTLS, PeerTLS TLS
	// SelfSignedCertValidity (--self-signed-cert-validity) is how many years a certificate of TLS.Auto is valid; default 1.
	SelfSignedCertValidity uint
	// CipherSuites (--cipher-suites) are the names of all that may be used with TLS 1.2; default Go's choice.
	CipherSuites []string
	// TLSMinVersion and TLSMaxVersion (--tls-min-version, --tls-max-version) are "TLS1.2" (the default of the first) or "TLS1.3". The
	// second may be empty: any.
	TLSMinVersion, TLSMaxVersion string

	// InitialCluster (--initial-cluster) lists all members with which the cluster starts, this one included; default
	// only this one. All members must be given the same list. With ClusterStateExisting it lists members to ask, and this one.
	// Once there is data it does not matter, but if it has this member where the cluster has none, it is for another directory.
	InitialCluster []InitialMember
	// InitialClusterState (--initial-cluster-state) is ClusterStateNew (default), ClusterStateExisting or ClusterStateAuto; ignored
	// once the data directory is filled. "new" in place of "existing" would found a second cluster. With ClusterStateAuto all members can
	// have the same settings but for their names and URLs, at each start. One that is not in InitialCluster joins.
	InitialClusterState string
	// InitialClusterToken (--initial-cluster-token) makes the ids of otherwise equal clusters differ, so that they
	// never mix; default "etcd-cluster". All members must be given the same one when the cluster is founded.
	InitialClusterToken string
	// InitialCompression (--initial-compression) enables the compression of large values when a new cluster is bootstrapped; default on.
	// To bootstrap a cluster without compression, turn it off on all initial members. It has no effect on an existing cluster.
	InitialCompression bool

	// Join (--join) are URLs of members of a cluster that runs, for clients or for members. This one is added to it. Like the next two it
	// is ignored once the data directory is filled. Default none.
	Join []url.URL
	// Observer (--observer) has this member join as a learner, which never votes; default off: it votes if that helps.
	Observer bool
	// Replace (--replace) has it take the place of the member that the cluster has at its peer URLs; default off. That one must be gone
	// for good. If this stays set, a start without the disk that has the data replaces the member. Also with ClusterStateAuto.
	Replace bool

	// AuthToken (--auth-token) says what clients get when they log in: simple, which is the default, or jwt with its options as in etcd. Empty:
	// nothing, for users who have certificates.
	AuthToken string
	// AuthTokenTTL (--auth-token-ttl) is for how many seconds a simple token lasts that nobody uses; default 300.
	AuthTokenTTL uint
	// BcryptCost (--bcrypt-cost) is that of new passwords, 4 to 31; default 10. Each step doubles the time of a first login.
	BcryptCost uint

	// AuditLog (--audit-log) is a file that gets a line for each call; default: none. AuditEvents (--audit-events) says for which: changes, of
	// users, roles and members; writes, which is the default; or all.
	AuditLog, AuditEvents string

	// MaxLearners (--max-learners) is how many members may be there that were added as learners; default 16, which 0 stands for.
	MaxLearners uint
	// ExchangeDeadAfter (--exchange-dead-after) is how long a voter has to be silent until the leader removes it, so that a spare votes in its place;
	// default 0: nobody is removed without a command. At least 10 min. A member that is cut off for as long is removed like a dead one, and cannot
	// come back under its id.
	ExchangeDeadAfter time.Duration

	// HeartbeatInterval (--heartbeat-interval) is the time between two heartbeats of the leader; default 100 ms, at
	// least 1 ms. Below the round-trip time between members it only makes traffic; a large one delays elections.
	HeartbeatInterval time.Duration
	// ElectionTimeout (--election-timeout) is how long a follower waits for a heartbeat before it stands for election;
	// default 1 s, from 5 times HeartbeatInterval to 50 s. Too short: elections at each hiccup of disk or network. Too
	// long: writes wait that long after a leader is lost. It must be the same on all members.
	ElectionTimeout time.Duration

	// InitialElectionTickAdvance (--initial-election-tick-advance) lets most of the first election timeout after a start
	// count as over; default on. Off, a cluster that starts as a whole waits for a leader for up to two timeouts longer.
	// A leader that is there is not disturbed either way: an election begins with a pre-vote, which its followers refuse.
	InitialElectionTickAdvance bool

	// SnapshotCount (--snapshot-count) is the number of entries applied between two compactions of the raft log; default
	// 10,000, which 0 stands for. A small one costs work, a large one disk space and time at the next start.
	SnapshotCount uint64
	// SnapshotCatchUpEntries (--snapshot-catchup-entries) is the number of entries kept behind each of these points for
	// slow followers; default 5,000, which 0 stands for. A follower further behind needs a whole snapshot.
	SnapshotCatchUpEntries uint64
	// BackendBatchInterval (--backend-batch-interval) is the time between two commits of the state file while little is written; default
	// 30 s, which 0 stands for. Writes are durable in the WAL before that.
	BackendBatchInterval time.Duration
	// AutoLeaderPlacement (--auto-leader-placement) lets a leader hand over to a voter that reaches more voters, is much faster, has a
	// higher priority, or has space when the leader's disk is nearly full; default on.
	AutoLeaderPlacement bool
	// Zone (--zone) is the member's failure domain, with the syntax of a Kubernetes label value; default none.
	Zone string
	// LeaderPriority (--leader-priority) is a number from 0 to 100, or a list such as "east=2,cloud=0" with an entry for Zone; default 1.
	LeaderPriority string
	// RedirectClients (--redirect-clients) sends etcd's Go client to its next endpoint while this member cannot serve; default on.
	RedirectClients bool
	// ServeBeforeCatchUp (--serve-before-catch-up) lets a member accept gRPC clients, and serve serializable reads and watches, before it has
	// caught up once after its start; default off. Clients then see the data from before the member's stop, which etcd's clients do not expect.
	ServeBeforeCatchUp bool
	// AutoDefrag (--auto-defrag) shrinks the state file when half of it has been free for an hour; default on.
	AutoDefrag bool
	// QuotaBackendBytes (--quota-backend-bytes) bounds the live bytes of the store; above it the member takes no
	// writes but deletions. Default 2 GiB, which 0 stands for; negative is no bound but the disk.
	QuotaBackendBytes int64

	// AutoCompactionMode (--auto-compaction-mode) says what AutoCompactionRetention is: with compactor.ModePeriodic (default) a
	// time, with compactor.ModeRevision a number of revisions.
	AutoCompactionMode string
	// AutoCompactionRetention (--auto-compaction-retention) is the history of keys that the leader keeps: "1" (an hour), "30m" or
	// "1000". Default "0": all of it, until somebody compacts. It should be the same on all members, since each may lead. Too
	// short: watches and reads at a revision fail for clients that were away.
	AutoCompactionRetention string

	// DiskBallastBytes (--disk-ballast-bytes) is the size of a file in DataDir that the member gives up when the disk is
	// full, so that it has room to delete and compact in. With less than twice as much free the cluster takes no writes that
	// grow it, until three times as much is. Default 2 % of the volume, from 64 MiB to 1 GiB but at most a sixteenth, which
	// 0 stands for; negative is no ballast, and a full disk is then noticed only when a write fails.
	DiskBallastBytes int64
	// UnsafeNoFsync (--unsafe-no-fsync) marks a member for tests; default off. It makes a DiskBallastBytes of 0 mean no ballast file.
	// Unlike in etcd, writes are still synced.
	UnsafeNoFsync bool
	// CorruptCheckTime (--corrupt-check-time) is the time between two comparisons of the members' histories, which the leader
	// asks for, if anything was written meanwhile; there is also one after 10,000 entries. For as long, a member that has
	// diverged may serve what is wrong. Default 30 s, which 0 stands for. Below a second: log entries for nothing.
	CorruptCheckTime time.Duration

	// ScrubRateBytes (--scrub-rate-bytes) is how many bytes a second the member reads of its own files in search of damage
	// that nobody has come across; default 8 MiB, at least 4 KiB; 0 switches it off, and damage is then found when it is
	// read, or when the member starts. At the default a pass over 1 GiB takes two minutes.
	ScrubRateBytes int64
	// ScrubInterval (--scrub-interval) is the time between two such passes; default 24 h, at least 1 s. The first pass
	// begins within ten minutes of the start.
	ScrubInterval time.Duration

	// MaxRequestBytes (--max-request-bytes) bounds one client request; default 1,572,864, at most 64 MiB, of which a cluster
	// of several members takes 62.9. Large requests hold up all others behind them: above 10 MiB expect elections under load.
	MaxRequestBytes uint
	// MaxTxnOps (--max-txn-ops) bounds the operations of one transaction; default 128, at least 1. A transaction is
	// applied in one piece, so a huge one stalls all other work.
	MaxTxnOps uint
	// MaxConcurrentStreams (--max-concurrent-streams) bounds the requests and watches that one client connection has
	// open at a time; default 4,294,967,295 (no bound), which 0 stands for. Too small: clients wait for a free stream.
	MaxConcurrentStreams uint32

	// GRPCKeepAliveMinTime (--grpc-keepalive-min-time) is the least time between two pings of a client; default 5 s; 0 is
	// no limit. A client that pings faster is disconnected, so a large value drops well-behaved clients.
	GRPCKeepAliveMinTime time.Duration
	// GRPCKeepAliveInterval (--grpc-keepalive-interval) is the time between the server's pings on an idle connection;
	// default 2 h; 0 switches them off, and connections to vanished clients then stay until TCP gives up.
	GRPCKeepAliveInterval time.Duration
	// GRPCKeepAliveTimeout (--grpc-keepalive-timeout) is how long an unanswered ping is waited for; default 20 s; 0
	// switches pings off. Too short: connections break at each hiccup of the network.
	GRPCKeepAliveTimeout time.Duration

	// WatchProgressNotifyInterval (--watch-progress-notify-interval) is the time between two progress notices to a watcher
	// that wants them and has nothing else to hear; default 10 min, which 0 stands for; less than 100 ms becomes 100 ms.
	WatchProgressNotifyInterval time.Duration

	// EnableGRPCGateway (--enable-grpc-gateway) serves every gRPC method as JSON over HTTP under /v3/; default on.
	EnableGRPCGateway bool
	// CORS (--cors) are the origins, http://host:port, of the web pages that may use the HTTP API; default none. "*" admits every page, except
	// in a browser that presents a client certificate.
	CORS []string
	// HostWhitelist (--host-whitelist) are the host names that HTTP requests without TLS may be for; default "*", all, which none stands for.
	// Web pages and /debug/ always need an IP address, localhost, the machine's name, or a name that is advertised or listed here.
	HostWhitelist []string
	// EnableUI (--enable-ui) serves a page that shows the cluster under /ui/, and on ListenMetricsURLs its overview; default on. It shows
	// nobody what he may not ask for by other means, and nothing to other pages.
	EnableUI bool
	// UIWrites (--ui-writes) lets that page change keys and revoke leases, with the rights of whoever uses it; default off.
	UIWrites bool
	// Drills are what the page rehearses, if EnableDrills is set. They have no flag.
	Drills ui.Drills
	// Version is that of the build. It has no flag; the page shows it.
	Version string
	// EnablePprof (--enable-pprof) serves Go's profiles under /debug/pprof/; default off. Whoever reaches them can slow
	// the member down. The command samples waiting for them, which costs little.
	EnablePprof bool
	// ExtensiveMetrics (--metrics=extensive) adds latency histograms, which cost something with every request, and all metrics of
	// the Go runtime; default off.
	ExtensiveMetrics bool
	// EnableDrills (--enable-drills) lets whoever knows the drill token make this member fail on purpose for a while; default
	// off: the call is not there then, and nothing stands between the member and its network, disk and clock.
	EnableDrills bool
	// DrillsToken (--drills-token) is that token, 8 to 256 printable characters without spaces; only with EnableDrills.
	// Default: one is drawn at each start and logged. It travels in the clear.
	DrillsToken string

	// WarningUnaryRequestDuration (--warning-unary-request-duration) is the duration above which a request is logged as slow; default
	// 300 ms, which 0 stands for.
	WarningUnaryRequestDuration time.Duration
	// WarningApplyDuration (--warning-apply-duration) is the same for the time that a request spends on applying a write or reading keys;
	// default 100 ms, which 0 stands for.
	WarningApplyDuration time.Duration

	// EnableDistributedTracing (--enable-distributed-tracing) exports OpenTelemetry spans of client requests; default off. The next four
	// fields apply only with it.
	EnableDistributedTracing bool
	// DistributedTracingAddress (--distributed-tracing-address) is the host:port of an OTLP/gRPC collector; default localhost:4317.
	DistributedTracingAddress string
	// DistributedTracingServiceName (--distributed-tracing-service-name) is the service.name of the spans; default "etcd".
	DistributedTracingServiceName string
	// DistributedTracingInstanceID (--distributed-tracing-instance-id) is the service.instance.id of the spans; default none.
	DistributedTracingInstanceID string
	// DistributedTracingSamplingRate (--distributed-tracing-sampling-rate) is how many of a million requests without a trace context are
	// traced; default 0. A request with a trace context is traced if its caller has sampled it.
	DistributedTracingSamplingRate int64

	// LogLevel (--log-level) is the least severe level that is logged: debug, info, warn or error; default info. Etcd's
	// panic and fatal are taken as error, the most severe there is here.
	LogLevel string
	// LogFormat (--log-format) is LogFormatJSON (default), LogFormatEtcdJSON or LogFormatText; etcd's "console" is taken as text.
	LogFormat string
	// LogOutputs (--log-outputs) are "stderr", "stdout" or files that are appended to; default stderr, also called
	// "default" and "systemd/journal".
	LogOutputs []string
	// EnableLogRotation (--enable-log-rotation) makes the quorumkv command rotate the files of LogOutputs; default off.
	EnableLogRotation bool
	// LogRotationConfigJSON (--log-rotation-config-json) has the limits of that rotation, in etcd's format. By default a file is rotated
	// at 100 MiB, and no rotated file is deleted.
	LogRotationConfigJSON string
}

// InitialMember is an entry of Config.InitialCluster.
type InitialMember struct {
	Name     string
	PeerURLs []url.URL
}

// DefaultConfig returns the configuration of a cluster of one on 127.0.0.1. Where etcd has a default, so do we.
func DefaultConfig() Config {
	client := []url.URL{{Scheme: "http", Host: "127.0.0.1:2379"}}
	peer := []url.URL{{Scheme: "http", Host: "127.0.0.1:2380"}}
	return Config{
		Name:                        "default",
		DataDir:                     "default.quorumkv",
		ListenClientURLs:            slices.Clone(client),
		AdvertiseClientURLs:         slices.Clone(client),
		ListenPeerURLs:              slices.Clone(peer),
		AdvertisePeerURLs:           slices.Clone(peer),
		InitialCluster:              []InitialMember{{Name: "default", PeerURLs: slices.Clone(peer)}},
		InitialClusterState:         ClusterStateNew,
		InitialClusterToken:         "etcd-cluster",
		InitialCompression:          true,
		AuthToken:                   "simple",
		AuthTokenTTL:                300,
		BcryptCost:                  10,
		AuditEvents:                 string(audit.Writes),
		HeartbeatInterval:           raftnode.DefaultTick,
		ElectionTimeout:             raftnode.DefaultElectionTicks * raftnode.DefaultTick,
		InitialElectionTickAdvance:  true,
		SnapshotCount:               raftnode.DefaultSnapshotEntries,
		SnapshotCatchUpEntries:      raftnode.DefaultCatchUpEntries,
		BackendBatchInterval:        raftnode.DefaultFlushInterval,
		AutoLeaderPlacement:         true,
		RedirectClients:             true,
		AutoDefrag:                  true,
		QuotaBackendBytes:           defaultQuotaBytes,
		AutoCompactionMode:          compactor.ModePeriodic,
		AutoCompactionRetention:     "0",
		MaxRequestBytes:             defaultRequestBytes,
		MaxTxnOps:                   defaultTxnOps,
		ScrubRateBytes:              raftnode.DefaultScrubRate,
		ScrubInterval:               raftnode.DefaultScrubInterval,
		MaxConcurrentStreams:        math.MaxUint32,
		GRPCKeepAliveMinTime:        5 * time.Second,
		GRPCKeepAliveInterval:       2 * time.Hour,
		GRPCKeepAliveTimeout:        20 * time.Second,
		CorruptCheckTime:            raftnode.DefaultCheckInterval,
		WatchProgressNotifyInterval: raftnode.DefaultProgressInterval,
		SelfSignedCertValidity:      1,
		TLSMinVersion:               "TLS1.2",
		EnableGRPCGateway:           true,
		EnableUI:                    true,
		HostWhitelist:               []string{"*"},
		LogLevel:                    "info",
		LogFormat:                   LogFormatJSON,
		LogOutputs:                  []string{"stderr"},

		WarningUnaryRequestDuration:   slowlog.DefaultRequest,
		WarningApplyDuration:          slowlog.DefaultApply,
		DistributedTracingAddress:     tracing.DefaultAddress,
		DistributedTracingServiceName: tracing.DefaultServiceName,
	}
}
