package settings

import (
	"slices"

	"github.com/quorumkv/quorumkv/server"
)

// setting is one entry of the server's configuration. The same name serves as flag (--data-dir), as environment variable
// (QUORUMKV_DATA_DIR, ETCD_DATA_DIR) and as key of the configuration file (data-dir).
type setting struct {
	name  string
	kind  string // what the value is, for the help text; those below also change how it is read
	usage string
	bind  func(*server.Config) value
}

const (
	kindSwitch   = "bool"     // may stand without a value, which means true
	kindDuration = "duration" // a bare integer in a configuration file counts nanoseconds, as in etcd
	kindText     = "text"     // counts to the letter: other members or clients have to give the same
	kindPriority = "priority" // may be a map in a configuration file
)

// numbers are the kinds of settings that are numbers.
var numbers = []string{"bytes", "entries", "ms", "ops", "streams"}

// textOf is the part of what was given that counts.
func (s setting) textOf(g given) string {
	if s.kind == kindText {
		return g.literal
	}
	return g.text
}

// same tells whether two texts mean the same value.
func (s setting) same(a, b given) bool {
	var x, y server.Config
	errA, errB := s.bind(&x).Set(s.textOf(a)), s.bind(&y).Set(s.textOf(b))
	return errA == nil && errB == nil && s.bind(&x).String() == s.bind(&y).String()
}

// settings lists every supported setting. FlagGroups determines their order in the help text.
var settings = slices.Concat(generalSettings, discoverySettings, securitySettings(), diagnosticSettings, logSettings)

var generalSettings = []setting{
	{"name", "name", "name of this member; must be unique in the cluster",
		func(c *server.Config) value { return textValue{&c.Name} }},
	{"data-dir", "dir", "path to the data directory (default NAME.quorumkv, or NAME.etcd if only that exists; " +
		"under the name etcd, a new directory is NAME.etcd)",
		func(c *server.Config) value { return textValue{&c.DataDir} }},
	{"wal-dir", "dir", "path to a separate directory for the WAL; set it from the member's first start (default: in the data directory)",
		func(c *server.Config) value { return textValue{&c.WALDir} }},
	{"listen-client-urls", "urls", "URLs to listen on for client traffic",
		func(c *server.Config) value { return urlsValue{&c.ListenClientURLs} }},
	{"advertise-client-urls", "urls", "client URLs to advertise to clients and other members; required with --listen-client-urls",
		func(c *server.Config) value { return urlsValue{&c.AdvertiseClientURLs} }},
	{"listen-peer-urls", "urls", "URLs to listen on for peer traffic",
		func(c *server.Config) value { return urlsValue{&c.ListenPeerURLs} }},
	{"initial-advertise-peer-urls", "urls", "peer URLs to advertise to the other members (default: --listen-peer-urls)",
		func(c *server.Config) value { return urlsValue{&c.AdvertisePeerURLs} }},
	{"initial-cluster", "members", "members to bootstrap the cluster with, as NAME=PEER-URL,... (default: only this member)",
		func(c *server.Config) value { return membersValue{&c.InitialCluster} }},
	{"initial-cluster-state", "state", "new (bootstrap), existing (join after member add) or auto (bootstrap if all members are new, " +
		"otherwise join); ignored once this member has data",
		func(c *server.Config) value { return textValue{&c.InitialClusterState} }},
	{"join", "urls", "client URLs of a running cluster to join; ignored once this member has data",
		func(c *server.Config) value { return urlsValue{&c.Join} }},
	{"observer", kindSwitch, "with --join: join as a permanent learner, which is never promoted automatically",
		func(c *server.Config) value { return switchValue{&c.Observer} }},
	{"replace", kindSwitch, "with --join or --initial-cluster-state=auto: replace the member that had these peer URLs and lost its data",
		func(c *server.Config) value { return switchValue{&c.Replace} }},
	{"initial-cluster-token", kindText, "token that makes the cluster and member IDs unique at bootstrap; must be the same on all members",
		func(c *server.Config) value { return textValue{&c.InitialClusterToken} }},
	{"initial-compression", kindSwitch, "enable the compression of large values when a new cluster is bootstrapped; must be the same on " +
		"all initial members",
		func(c *server.Config) value { return switchValue{&c.InitialCompression} }},
	{"force-new-cluster", kindSwitch, "after quorum is lost permanently: make this member, with its data, the only member of a new " +
		"cluster; acts only at the first of consecutive starts with this flag",
		func(c *server.Config) value { return switchValue{&c.ForceNewCluster} }},
	{"exact-revisions", kindSwitch, "with --force-new-cluster: keep the revision and the history although other voters are dropped; " +
		"clients may then miss events and match stale revisions",
		func(c *server.Config) value { return switchValue{&c.ExactRevisions} }},
	{"drop-v2-keys", kindSwitch, "take over etcd's data although it has keys in the v2 store, which are lost",
		func(c *server.Config) value { return switchValue{&c.DropV2Keys} }},
	{"auth-token", "token", "type of authentication token: simple, or jwt,sign-method=...,priv-key=... as in etcd",
		func(c *server.Config) value { return textValue{&c.AuthToken} }},
	{"auth-token-ttl", "seconds", "time in seconds after which an unused simple token expires",
		func(c *server.Config) value { return numberValue[uint]{&c.AuthTokenTTL} }},
	{"bcrypt-cost", "cost", "bcrypt cost for hashing new passwords, 4 to 31; each step doubles the time of a first login",
		func(c *server.Config) value { return numberValue[uint]{&c.BcryptCost} }},

	{"audit-log", "file", "path to the audit log, which has one JSON line per request and never contains values or passwords",
		func(c *server.Config) value { return textValue{&c.AuditLog} }},
	{"audit-events", "events", "requests to audit: changes (to users, roles and members), writes or all; denied requests are always " +
		"audited",
		func(c *server.Config) value { return textValue{&c.AuditEvents} }},

	{"max-learners", "members", "maximum number of members added as learners (default 16)",
		func(c *server.Config) value { return numberValue[uint]{&c.MaxLearners} }},
	{"exchange-dead-after", kindDuration, "remove a voter that is unreachable for this long (at least 10m) if a standby learner can " +
		"replace it; 0 disables",
		func(c *server.Config) value { return durationValue{&c.ExchangeDeadAfter} }},

	{"heartbeat-interval", "ms", "time between leader heartbeats, in milliseconds or as a duration such as 100ms",
		func(c *server.Config) value { return millisValue{&c.HeartbeatInterval} }},
	{"election-timeout", "ms", "time without a heartbeat before an election starts, in milliseconds or as a duration; at least 5 " +
		"heartbeat intervals",
		func(c *server.Config) value { return millisValue{&c.ElectionTimeout} }},
	{"initial-election-tick-advance", kindSwitch, "shorten the first election timeout after startup, so that a leader is elected sooner",
		func(c *server.Config) value { return switchValue{&c.InitialElectionTickAdvance} }},
	{"snapshot-count", "entries", "number of applied entries between compactions of the Raft log",
		func(c *server.Config) value { return numberValue[uint64]{&c.SnapshotCount} }},
	{"snapshot-catchup-entries", "entries", "number of Raft log entries kept for slow followers after a log compaction",
		func(c *server.Config) value { return numberValue[uint64]{&c.SnapshotCatchUpEntries} }},
	{"backend-batch-interval", kindDuration, "time between commits of the state file while little is written; writes are durable in the " +
		"WAL before that",
		func(c *server.Config) value { return durationValue{&c.BackendBatchInterval} }},
	{"auto-leader-placement", kindSwitch, "as the leader, transfer leadership to a voter that reaches more voters, is much faster, " +
		"has a higher priority, or has space when this member's disk is nearly full",
		func(c *server.Config) value { return switchValue{&c.AutoLeaderPlacement} }},
	{"zone", "name", "failure domain of this member, such as its rack, availability zone or site",
		func(c *server.Config) value { return textValue{&c.Zone} }},
	{"leader-priority", kindPriority, "preference for this member as the leader, from 0 to 100, or a list by zone such as east=2,cloud=0 (default 1)",
		func(c *server.Config) value { return textValue{&c.LeaderPriority} }},
	{"redirect-clients", kindSwitch, "send etcd's Go client to its next endpoint while this member cannot serve",
		func(c *server.Config) value { return switchValue{&c.RedirectClients} }},
	{"serve-before-catch-up", kindSwitch, "after a start, accept clients and serve serializable reads and watches from the old data before catching up; unsafe for Patroni",
		func(c *server.Config) value { return switchValue{&c.ServeBeforeCatchUp} }},
	{"auto-defrag", kindSwitch, "shrink the state file when half of it has been free for an hour; quorumctl defrag works either way",
		func(c *server.Config) value { return switchValue{&c.AutoDefrag} }},
	{"quota-backend-bytes", "bytes", "storage quota for live data; above it, writes that add data are rejected; negative disables",
		func(c *server.Config) value { return bytesValue[int64]{&c.QuotaBackendBytes} }},
	{"auto-compaction-mode", "mode", "how to interpret --auto-compaction-retention: periodic (a duration) or revision (a number of " +
		"revisions)",
		func(c *server.Config) value { return textValue{&c.AutoCompactionMode} }},
	{"auto-compaction-retention", "retention", "key history to keep: a duration (30m, or 1 for one hour) or a number of revisions; 0 " +
		"disables auto-compaction",
		func(c *server.Config) value { return textValue{&c.AutoCompactionRetention} }},
	{"disk-ballast-bytes", "bytes", "size of the ballast file, which is released when the disk is full; 0 means 2% of the volume, up to " +
		"1 GiB; negative disables",
		func(c *server.Config) value { return bytesValue[int64]{&c.DiskBallastBytes} }},
	{"unsafe-no-fsync", kindSwitch, "for tests: create no ballast file unless --disk-ballast-bytes is set; unlike in etcd, " +
		"writes are still synced",
		func(c *server.Config) value { return switchValue{&c.UnsafeNoFsync} }},
	{"scrub-rate-bytes", "bytes", "bytes per second that the scrubber reads to check the data files for corruption; 0 disables",
		func(c *server.Config) value { return bytesValue[int64]{&c.ScrubRateBytes} }},
	{"scrub-interval", kindDuration, "time between scrubber passes; the first pass starts within 10 minutes of startup",
		func(c *server.Config) value { return durationValue{&c.ScrubInterval} }},
	{"corrupt-check-time", kindDuration, "time between corruption checks that compare the members' hashes; skipped if nothing was written",
		func(c *server.Config) value { return durationValue{&c.CorruptCheckTime} }},

	{"max-request-bytes", "bytes", "maximum size of a client request",
		func(c *server.Config) value { return bytesValue[uint]{&c.MaxRequestBytes} }},
	{"max-txn-ops", "ops", "maximum number of operations in a transaction",
		func(c *server.Config) value { return numberValue[uint]{&c.MaxTxnOps} }},
	{"max-concurrent-streams", "streams", "maximum number of concurrent requests and watch streams per client connection",
		func(c *server.Config) value { return numberValue[uint32]{&c.MaxConcurrentStreams} }},
	{"grpc-keepalive-min-time", kindDuration, "minimum time between client pings; clients that ping more often are disconnected",
		func(c *server.Config) value { return durationValue{&c.GRPCKeepAliveMinTime} }},
	{"grpc-keepalive-interval", kindDuration, "time between server pings on an idle connection; 0 disables",
		func(c *server.Config) value { return durationValue{&c.GRPCKeepAliveInterval} }},
	{"grpc-keepalive-timeout", kindDuration, "time to wait for a ping response before closing the connection; 0 disables",
		func(c *server.Config) value { return durationValue{&c.GRPCKeepAliveTimeout} }},
	{"watch-progress-notify-interval", kindDuration, "time between progress notifications to idle watchers that request them",
		func(c *server.Config) value { return durationValue{&c.WatchProgressNotifyInterval} }},

	{"listen-client-http-urls", "urls", "URLs to listen on for HTTP client traffic; if set, --listen-client-urls serves only gRPC",
		func(c *server.Config) value { return urlsValue{&c.ListenClientHTTPURLs} }},
	{"listen-metrics-urls", "urls", "additional URLs that serve only metrics, health checks and the overview of the web UI",
		func(c *server.Config) value { return urlsValue{&c.ListenMetricsURLs} }},
	{"enable-grpc-gateway", kindSwitch, "serve the API as JSON over HTTP at /v3/",
		func(c *server.Config) value { return switchValue{&c.EnableGRPCGateway} }},
	{"enable-ui", kindSwitch, "serve the web UI at /ui/",
		func(c *server.Config) value { return switchValue{&c.EnableUI} }},
	{"ui-writes", kindSwitch, "allow web UI users to change keys and revoke leases, subject to their permissions",
		func(c *server.Config) value { return switchValue{&c.UIWrites} }},
	{"cors", "origins", "origins of the web pages that may use the HTTP API (CORS), as http://host:port; * allows all",
		func(c *server.Config) value { return listValue{&c.CORS} }},
	{"host-whitelist", "hosts", "host names accepted in HTTP requests without TLS; * allows all, except that web pages and /debug/ need a listed or advertised name",
		func(c *server.Config) value { return listValue{&c.HostWhitelist} }},
	{"metrics", "set", "level of detail: basic, or extensive to add all Go runtime metrics and, at a small cost per request, gRPC latency histograms",
		func(c *server.Config) value { return metricsValue{&c.ExtensiveMetrics} }},
	{"enable-pprof", kindSwitch, "serve Go profiling data at /debug/pprof/ on the client URLs",
		func(c *server.Config) value { return switchValue{&c.EnablePprof} }},
	{"enable-drills", kindSwitch, "allow drills (chaos tests) to inject temporary faults into this member; drills need the token",
		func(c *server.Config) value { return switchValue{&c.EnableDrills} }},
	{"drills-token", kindText, "token that authorizes drills (default: generated at startup and logged)",
		func(c *server.Config) value { return textValue{&c.DrillsToken} }},
}

var logSettings = []setting{
	{"log-level", "level", "minimum log level: debug, info, warn or error",
		func(c *server.Config) value { return textValue{&c.LogLevel} }},
	{"log-format", "format", "log format: json, etcd-json (JSON with etcd's field names) or text",
		func(c *server.Config) value { return textValue{&c.LogFormat} }},
	{"log-outputs", "outputs", "comma-separated log destinations: stderr, stdout or files to append to",
		func(c *server.Config) value { return listValue{&c.LogOutputs} }},
	{"enable-log-rotation", kindSwitch, "rotate the files of --log-outputs",
		func(c *server.Config) value { return switchValue{&c.EnableLogRotation} }},
	{"log-rotation-config-json", "json", "log rotation limits as a JSON object: maxsize (MiB, default 100), maxage (days), maxbackups, " +
		"localtime and compress",
		func(c *server.Config) value { return textValue{&c.LogRotationConfigJSON} }},
}
