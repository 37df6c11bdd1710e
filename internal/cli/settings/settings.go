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

// settings stand in the order in which the help text shows them.
var settings = slices.Concat(generalSettings, securitySettings(), logSettings)

var generalSettings = []setting{
	{"name", "name", "name of this member, unique in its cluster",
		func(c *server.Config) value { return textValue{&c.Name} }},
	{"data-dir", "dir", "directory of everything the member must not lose (default NAME.quorumkv)",
		func(c *server.Config) value { return textValue{&c.DataDir} }},
	{"listen-client-urls", "urls", "addresses to serve clients on",
		func(c *server.Config) value { return urlsValue{&c.ListenClientURLs} }},
	{"advertise-client-urls", "urls", "client addresses to announce; required with --listen-client-urls",
		func(c *server.Config) value { return urlsValue{&c.AdvertiseClientURLs} }},
	{"listen-peer-urls", "urls", "addresses to serve the other members on",
		func(c *server.Config) value { return urlsValue{&c.ListenPeerURLs} }},
	{"initial-advertise-peer-urls", "urls", "peer addresses to announce (default: those of --listen-peer-urls)",
		func(c *server.Config) value { return urlsValue{&c.AdvertisePeerURLs} }},
	{"initial-cluster", "members", "all members of the new cluster, as NAME=PEER-URL,... (default: only this one)",
		func(c *server.Config) value { return membersValue{&c.InitialCluster} }},
	{"initial-cluster-state", "state", "new, existing for a member that was added to a running cluster, or auto: new if all members are, else join; " +
		"ignored once it has data",
		func(c *server.Config) value { return textValue{&c.InitialClusterState} }},
	{"join", "urls", "join the cluster of the member at one of these client URLs; ignored once this member has data",
		func(c *server.Config) value { return urlsValue{&c.Join} }},
	{"observer", kindSwitch, "with --join: never vote",
		func(c *server.Config) value { return switchValue{&c.Observer} }},
	{"replace", kindSwitch, "with --join or auto: take the place of the member that had these peer URLs and has lost its data",
		func(c *server.Config) value { return switchValue{&c.Replace} }},
	{"initial-cluster-token", kindText, "makes the ids of otherwise equal clusters differ; the same on all members",
		func(c *server.Config) value { return textValue{&c.InitialClusterToken} }},
	{"auth-token", "token", "what clients get when they log in: simple, or jwt,sign-method=...,priv-key=... as in etcd",
		func(c *server.Config) value { return textValue{&c.AuthToken} }},
	{"auth-token-ttl", "seconds", "how long a simple token lasts that nobody uses",
		func(c *server.Config) value { return numberValue[uint]{&c.AuthTokenTTL} }},
	{"bcrypt-cost", "cost", "cost of new passwords, 4 to 31; each step doubles the time of a first login",
		func(c *server.Config) value { return numberValue[uint]{&c.BcryptCost} }},

	{"audit-log", "file", "write a line of JSON for each call, with who made it, and never a value or a password",
		func(c *server.Config) value { return textValue{&c.AuditLog} }},
	{"audit-events", "events", "calls that the audit log has: changes (of users, roles and members), writes or all; refusals always",
		func(c *server.Config) value { return textValue{&c.AuditEvents} }},

	{"max-learners", "members", "most members that were added as learners (default 16)",
		func(c *server.Config) value { return numberValue[uint]{&c.MaxLearners} }},
	{"exchange-dead-after", kindDuration, "remove a voter that has been silent for so long, if a spare can take its place; 0: never",
		func(c *server.Config) value { return durationValue{&c.ExchangeDeadAfter} }},

	{"heartbeat-interval", "ms", "time between the leader's heartbeats, in milliseconds or as 100ms",
		func(c *server.Config) value { return millisValue{&c.HeartbeatInterval} }},
	{"election-timeout", "ms", "time without a heartbeat until an election, in milliseconds or as 1s; at least 5 heartbeats",
		func(c *server.Config) value { return millisValue{&c.ElectionTimeout} }},
	{"initial-election-tick-advance", kindSwitch, "let most of the first election timeout after a start count as over",
		func(c *server.Config) value { return switchValue{&c.InitialElectionTickAdvance} }},
	{"snapshot-count", "entries", "applied entries between two compactions of the raft log",
		func(c *server.Config) value { return numberValue[uint64]{&c.SnapshotCount} }},
	{"snapshot-catchup-entries", "entries", "raft entries kept for slow followers when the log is compacted",
		func(c *server.Config) value { return numberValue[uint64]{&c.SnapshotCatchUpEntries} }},
	{"quota-backend-bytes", "bytes", "live bytes above which only deletions are taken; negative: no limit",
		func(c *server.Config) value { return bytesValue[int64]{&c.QuotaBackendBytes} }},
	{"auto-compaction-mode", "mode", "what auto-compaction-retention counts: periodic (time) or revision",
		func(c *server.Config) value { return textValue{&c.AutoCompactionMode} }},
	{"auto-compaction-retention", "retention", "history of keys that is kept: 1 (an hour), 30m or, in the mode revision, 1000; 0: all",
		func(c *server.Config) value { return textValue{&c.AutoCompactionRetention} }},
	{"disk-ballast-bytes", "bytes", "space kept for a full disk; 0: 2 % of the volume, at most 1 GiB; negative: none",
		func(c *server.Config) value { return bytesValue[int64]{&c.DiskBallastBytes} }},
	{"scrub-rate-bytes", "bytes", "bytes of its own files to read a second, in search of damage; 0: none",
		func(c *server.Config) value { return bytesValue[int64]{&c.ScrubRateBytes} }},
	{"scrub-interval", kindDuration, "read all of them this often; the first time within 10 minutes of the start",
		func(c *server.Config) value { return durationValue{&c.ScrubInterval} }},
	{"corrupt-check-time", kindDuration, "compare the members' histories this often, if anything was written",
		func(c *server.Config) value { return durationValue{&c.CorruptCheckTime} }},

	{"max-request-bytes", "bytes", "largest client request",
		func(c *server.Config) value { return bytesValue[uint]{&c.MaxRequestBytes} }},
	{"max-txn-ops", "ops", "most operations in one transaction",
		func(c *server.Config) value { return numberValue[uint]{&c.MaxTxnOps} }},
	{"max-concurrent-streams", "streams", "most requests and watches open at a time on one client connection",
		func(c *server.Config) value { return numberValue[uint32]{&c.MaxConcurrentStreams} }},
	{"grpc-keepalive-min-time", kindDuration, "disconnect clients that ping more often than this",
		func(c *server.Config) value { return durationValue{&c.GRPCKeepAliveMinTime} }},
	{"grpc-keepalive-interval", kindDuration, "time between pings to an idle client; 0: none",
		func(c *server.Config) value { return durationValue{&c.GRPCKeepAliveInterval} }},
	{"grpc-keepalive-timeout", kindDuration, "disconnect a client that leaves a ping unanswered this long; 0: never",
		func(c *server.Config) value { return durationValue{&c.GRPCKeepAliveTimeout} }},
	{"watch-progress-notify-interval", kindDuration, "tell idle watchers that ask for it how far they are this often",
		func(c *server.Config) value { return durationValue{&c.WatchProgressNotifyInterval} }},

	{"listen-client-http-urls", "urls", "addresses for HTTP only; --listen-client-urls then serve gRPC only",
		func(c *server.Config) value { return urlsValue{&c.ListenClientHTTPURLs} }},
	{"listen-metrics-urls", "urls", "further addresses for metrics, health and the overview of /ui/ only",
		func(c *server.Config) value { return urlsValue{&c.ListenMetricsURLs} }},
	{"enable-grpc-gateway", kindSwitch, "serve the API as JSON over HTTP under /v3/",
		func(c *server.Config) value { return switchValue{&c.EnableGRPCGateway} }},
	{"enable-ui", kindSwitch, "serve a page that shows the cluster and its keys under /ui/",
		func(c *server.Config) value { return switchValue{&c.EnableUI} }},
	{"ui-writes", kindSwitch, "let that page change keys and revoke leases, with the rights of whoever uses it",
		func(c *server.Config) value { return switchValue{&c.UIWrites} }},
	{"cors", "origins", "pages that browsers may call the HTTP endpoints from, as http://host:port; *: all",
		func(c *server.Config) value { return listValue{&c.CORS} }},
	{"host-whitelist", "hosts", "host names that requests without TLS over HTTP may be for; *: all",
		func(c *server.Config) value { return listValue{&c.HostWhitelist} }},
	{"metrics", "set", "basic, or extensive: with metrics that cost something with every request",
		func(c *server.Config) value { return metricsValue{&c.ExtensiveMetrics} }},
	{"enable-pprof", kindSwitch, "serve profiles under /debug/pprof/ on the client addresses",
		func(c *server.Config) value { return switchValue{&c.EnablePprof} }},
	{"enable-drills", kindSwitch, "let drills make this member fail on purpose, for a while; they need the token",
		func(c *server.Config) value { return switchValue{&c.EnableDrills} }},
	{"drills-token", kindText, "token that authorises drills (default: generated at start and logged)",
		func(c *server.Config) value { return textValue{&c.DrillsToken} }},
}

var logSettings = []setting{
	{"log-level", "level", "debug, info, warn or error",
		func(c *server.Config) value { return textValue{&c.LogLevel} }},
	{"log-format", "format", "json, etcd-json (with the keys of etcd's log) or text",
		func(c *server.Config) value { return textValue{&c.LogFormat} }},
	{"log-outputs", "outputs", "stderr, stdout or files to append to",
		func(c *server.Config) value { return listValue{&c.LogOutputs} }},
}
