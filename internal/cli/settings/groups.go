package settings

// FlagGroup is one topic of the help text.
type FlagGroup struct {
	Title string   // the heading is Title + " flags"
	Flags []string // flag names without the dashes
}

// FlagGroups arranges the visible flags of AddFlags by topic, in the order of the help text. Each flag is in exactly one group.
var FlagGroups = []FlagGroup{
	{Title: "Member", Flags: []string{
		"name", "data-dir", "wal-dir", "config-file", "listen-client-urls", "advertise-client-urls", "listen-client-http-urls",
		"listen-peer-urls", "initial-advertise-peer-urls", "zone",
	}},
	{Title: "Clustering", Flags: []string{
		"initial-cluster", "initial-cluster-state", "initial-cluster-token", "initial-compression", "join", "observer", "replace",
		"max-learners", "exchange-dead-after", "discovery-srv", "discovery-srv-name", "force-new-cluster", "exact-revisions", "drop-v2-keys",
	}},
	{Title: "Raft", Flags: []string{
		"heartbeat-interval", "election-timeout", "initial-election-tick-advance", "snapshot-count", "snapshot-catchup-entries",
		"auto-leader-placement", "leader-priority",
	}},
	{Title: "Storage", Flags: []string{
		"quota-backend-bytes", "auto-compaction-mode", "auto-compaction-retention", "auto-defrag", "disk-ballast-bytes",
		"scrub-rate-bytes", "scrub-interval", "corrupt-check-time", "backend-batch-interval", "unsafe-no-fsync",
	}},
	{Title: "Client request", Flags: []string{
		"max-request-bytes", "max-txn-ops", "max-concurrent-streams", "grpc-keepalive-min-time", "grpc-keepalive-interval",
		"grpc-keepalive-timeout", "watch-progress-notify-interval", "redirect-clients", "serve-before-catch-up",
	}},
	{Title: "Client TLS", Flags: []string{
		"cert-file", "key-file", "trusted-ca-file", "client-cert-auth", "client-crl-file", "client-cert-allowed-cn",
		"client-cert-allowed-hostname", "client-cert-file", "client-key-file", "auto-tls",
	}},
	{Title: "Peer TLS", Flags: []string{
		"peer-cert-file", "peer-key-file", "peer-trusted-ca-file", "peer-client-cert-auth", "peer-crl-file", "peer-cert-allowed-cn",
		"peer-cert-allowed-hostname", "peer-skip-client-san-verification", "peer-client-cert-file", "peer-client-key-file",
		"peer-auto-tls",
	}},
	{Title: "Common TLS", Flags: []string{
		"tls-min-version", "tls-max-version", "cipher-suites", "self-signed-cert-validity",
	}},
	{Title: "Authentication and audit", Flags: []string{
		"auth-token", "auth-token-ttl", "bcrypt-cost", "audit-log", "audit-events",
	}},
	{Title: "HTTP gateway and web UI", Flags: []string{
		"enable-grpc-gateway", "enable-ui", "ui-writes", "cors", "host-whitelist",
	}},
	{Title: "Monitoring and profiling", Flags: []string{
		"listen-metrics-urls", "metrics", "enable-pprof", "warning-unary-request-duration", "warning-apply-duration",
	}},
	{Title: "Tracing", Flags: []string{
		"enable-distributed-tracing", "distributed-tracing-address", "distributed-tracing-service-name", "distributed-tracing-instance-id",
		"distributed-tracing-sampling-rate",
	}},
	{Title: "Logging", Flags: []string{
		"log-level", "log-format", "log-outputs", "enable-log-rotation", "log-rotation-config-json",
	}},
	{Title: "Drill", Flags: []string{
		"enable-drills", "drills-token",
	}},
}
