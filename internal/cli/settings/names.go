package settings

import "slices"

// formerNames are settings that had another name in etcd 3.4 to 3.6, and kept their meaning. Files and manifests outlive versions.
var formerNames = []struct{ old, now string }{
	{"experimental-backend-bbolt-freelist-type", "backend-bbolt-freelist-type"},
	{"experimental-bootstrap-defrag-threshold-megabytes", "bootstrap-defrag-threshold-megabytes"},
	{"experimental-compact-hash-check-time", "compact-hash-check-time"},
	{"experimental-compaction-batch-limit", "compaction-batch-limit"},
	{"experimental-compaction-sleep-interval", "compaction-sleep-interval"},
	{"experimental-corrupt-check-time", "corrupt-check-time"},
	{"experimental-distributed-tracing-address", "distributed-tracing-address"},
	{"experimental-distributed-tracing-instance-id", "distributed-tracing-instance-id"},
	{"experimental-distributed-tracing-sampling-rate", "distributed-tracing-sampling-rate"},
	{"experimental-distributed-tracing-service-name", "distributed-tracing-service-name"},
	{"experimental-downgrade-check-time", "downgrade-check-time"},
	{"experimental-enable-distributed-tracing", "enable-distributed-tracing"},
	{"experimental-max-learners", "max-learners"},
	{"experimental-memory-mlock", "memory-mlock"},
	{"experimental-peer-skip-client-san-verification", "peer-skip-client-san-verification"},
	{"experimental-snapshot-catch-up-entries", "snapshot-catchup-entries"}, // its key in the configuration file
	{"experimental-snapshot-catchup-entries", "snapshot-catchup-entries"},
	{"experimental-warning-apply-duration", "warning-apply-duration"},
	{"experimental-warning-unary-request-duration", "warning-unary-request-duration"},
	{"experimental-watch-progress-notify-interval", "watch-progress-notify-interval"},
	{"log-output", "log-outputs"},
}

// presentName returns the name that a setting has today.
func presentName(name string) string {
	for _, f := range formerNames {
		if f.old == name {
			return f.now
		}
	}
	return name
}

// settingNames are the names worth suggesting.
func settingNames() []string {
	names := make([]string, len(settings))
	for i, s := range settings {
		names[i] = s.name
	}
	return names
}

// fileNames are all names that a configuration file may have, but for those of sections.
func fileNames() []string {
	names := settingNames()
	for _, f := range foreignSettings {
		names = append(names, f.name)
	}
	for _, f := range formerNames {
		names = append(names, f.old)
	}
	return names
}

// kindOf returns the kind of a setting, ours or etcd's, and whether there is one of that name.
func kindOf(name string) (string, bool) {
	for _, s := range settings {
		if s.name == name {
			return s.kind, true
		}
	}
	i := slices.IndexFunc(foreignSettings, func(f foreign) bool { return f.name == name })
	if i >= 0 && foreignSettings[i].bool {
		return kindSwitch, true
	}
	return "", i >= 0
}
