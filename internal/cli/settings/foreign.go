package settings

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// foreign is a setting of etcd that QuorumKV does not have. Command lines written for etcd must either mean the same here
// or be refused with the way out: a setting is passed over in silence only when its value asks for what happens anyway, and
// with a warning only when nobody can rely on it.
type foreign struct {
	name   string
	bool   bool                     // a switch
	same   []string                 // values that ask for what happens anyway
	ignore bool                     // any other value is passed over, with all others of the kind in one warning
	advice string                   // ignore: why that is harmless; otherwise what to do instead
	judge  func(l *loader, g given) // in place of all that
}

const (
	adviceDiscovery = "there is no discovery service; list the members in --initial-cluster, or use --discovery-srv"
	idleDiscovery   = "there is no discovery service"
	idleProxy       = "proxy mode is not supported"
)

var foreignSettings = []foreign{
	{name: "pre-vote", bool: true, same: []string{"true"}, ignore: true, advice: "elections always start with a pre-vote"},
	{name: "strict-reconfig-check", bool: true, same: []string{"true"}, ignore: true,
		advice: "membership changes that would lose quorum are always rejected"},
	discoveryService("discovery"),
	discoveryService("discovery-token"),
	discoveryService("discovery-endpoints"),
	{name: "discovery-dial-timeout", same: []string{"2s"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-request-timeout", same: []string{"5s"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-keepalive-time", same: []string{"2s"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-keepalive-timeout", same: []string{"6s"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-insecure-transport", bool: true, same: []string{"true"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-insecure-skip-tls-verify", bool: true, same: []string{"false"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-cert", ignore: true, advice: idleDiscovery},
	{name: "discovery-key", ignore: true, advice: idleDiscovery},
	{name: "discovery-cacert", ignore: true, advice: idleDiscovery},
	{name: "discovery-user", ignore: true, advice: idleDiscovery},
	{name: "discovery-password", ignore: true, advice: idleDiscovery},
	{name: "discovery-fallback", same: []string{"exit"}, ignore: true, advice: idleDiscovery},
	{name: "discovery-proxy", ignore: true, advice: idleDiscovery},

	{name: "max-snapshots", ignore: true, advice: "files are deleted as soon as they are no longer needed"},
	{name: "max-wals", ignore: true, advice: "files are deleted as soon as they are no longer needed"},
	{name: "v2-deprecation", ignore: true, advice: "there is no v2 store; etcd ignores it too"},
	{name: "memory-mlock", bool: true, same: []string{"false"},
		advice: "locking memory is not supported yet; remove it and disable swap on this machine"},
	{name: "backend-bbolt-freelist-type", ignore: true, advice: "it only affects the internal layout of the state file"},
	{name: "backend-batch-limit", ignore: true, advice: "writes are durable in the WAL before they are acknowledged"},
	{name: "bootstrap-defrag-threshold-megabytes", same: []string{"0"}, ignore: true,
		advice: "free pages do not count towards the quota"},
	{name: "compaction-batch-limit", ignore: true, advice: "compaction always runs in small batches between other work"},
	{name: "compaction-sleep-interval", ignore: true, advice: "compaction always runs in small batches between other work"},
	{name: "compact-hash-check-time", ignore: true, advice: "etcd uses it only with the feature gate CompactHashCheck"},
	{name: "feature-gates", judge: judgeGates},
	{name: "downgrade-check-time", ignore: true, advice: "there are no downgrades to check for"},

	{name: "socket-reuse-port", bool: true, same: []string{"false"}, ignore: true,
		advice: "each process needs its own ports"},
	{name: "socket-reuse-address", bool: true, same: []string{"true"}, ignore: true, advice: "it is always enabled"},
	{name: "raft-read-timeout", ignore: true, advice: "peer connections use their own keepalives"},
	{name: "raft-write-timeout", ignore: true, advice: "peer connections use their own keepalives"},

	{name: "logger", same: []string{"zap"}, ignore: true, advice: "there is only one logger"},

	// Those below are gone from etcd 3.7, but not from people's files.
	{name: "proxy", same: []string{"off"}, advice: "proxy mode is not supported; remove it and point clients at the members"},
	{name: "proxy-failure-wait", ignore: true, advice: idleProxy},
	{name: "proxy-refresh-interval", ignore: true, advice: idleProxy},
	{name: "proxy-dial-timeout", ignore: true, advice: idleProxy},
	{name: "proxy-write-timeout", ignore: true, advice: idleProxy},
	{name: "proxy-read-timeout", ignore: true, advice: idleProxy},
	// Installers set this one whether or not a client needs it.
	{name: "enable-v2", bool: true, same: []string{"false"}, ignore: true,
		advice: "there is no v2 API, so v2 clients fail, and keys that etcd stored through that API are not available"},
	{name: "next-cluster-version-compatible", bool: true, same: []string{"true", "false"}},
	{name: "experimental-enable-v2v3", advice: "there is no v2 API; remove it"},
	{name: "log-package-levels", ignore: true, advice: "--log-level applies to all packages"},
	{name: "debug", bool: true, same: []string{"false"}, ignore: true, advice: "use --log-level=debug instead"},
	{name: "experimental-initial-corrupt-check", bool: true, same: []string{"true", "false"}},
	{name: "experimental-compact-hash-check-enabled", bool: true, same: []string{"true", "false"}},
	{name: "experimental-enable-lease-checkpoint", bool: true, same: []string{"true", "false"}},
	{name: "experimental-enable-lease-checkpoint-persist", bool: true, same: []string{"true", "false"}},
	{name: "experimental-stop-grpc-service-on-defrag", bool: true, same: []string{"true", "false"}},
	{name: "experimental-txn-mode-write-with-shared-buffer", bool: true, same: []string{"true", "false"}},
}

// discoveryService is a setting that makes etcd bootstrap through its discovery service.
func discoveryService(name string) foreign {
	return foreign{name: name, judge: func(l *loader, g given) { l.rejectDiscovery(name, g.where) }}
}

// discoverySection has the settings of the discovery service in etcd's configuration file.
const discoverySection = "discovery-config"

// sections are nested sections whose keys are settings without this beginning.
var sections = map[string]string{"socket-options": "socket-", "client-transport-security": "", "peer-transport-security": "peer-"}

// nameInSection returns the setting that a key of a section stands for.
func nameInSection(section, key string) string {
	prefix := sections[section]
	if key == "allowed-cn" || key == "allowed-hostname" {
		return cmp.Or(prefix, "client-") + "cert-" + key
	}
	if prefix+"client-cert-auth" == key { // a common mistake in the peer section, which etcd ignores
		return key
	}
	return prefix + key
}

// judge decides about a setting of etcd. Messages leave out what may be a password.
func (l *loader) judge(f foreign) {
	g := l.strongest(f.name, func(a, b given) bool { return a.text == b.text })
	text := g.text
	if text == "" {
		return
	}
	if f.judge != nil {
		f.judge(l, g)
		return
	}
	if f.bool {
		b, err := values.Switch(text)
		if err != nil {
			l.wrong("%s: %q: %w", g.where, text, err)
			return
		}
		text = strconv.FormatBool(b)
	}
	switch {
	case slices.Contains(f.same, text):
	case f.ignore:
		l.idle.add(f.name, f.advice)
	case len(f.same) > 0:
		l.wrong("%s: etcd has this setting, but QuorumKV does not support the value %q: %s", g.where, text, f.advice)
	default:
		l.problems = append(l.problems, unsupported(g.where, f.advice))
	}
}

// unsupported leaves out the value, which may be a password.
func unsupported(where, advice string) error {
	return fmt.Errorf("%s: etcd has this setting, but QuorumKV does not support it: %s", where, advice)
}

// idleSettings are settings that were passed over, by the reason why that is harmless.
type idleSettings []struct{ names, reason string }

func (s *idleSettings) add(name, reason string) {
	for i, known := range *s {
		if known.reason == reason {
			(*s)[i].names += ", " + name
			return
		}
	}
	*s = append(*s, struct{ names, reason string }{name, reason})
}

// warnings is one line for all.
func (s idleSettings) warnings() []string {
	var parts []string
	for _, i := range s {
		parts = append(parts, fmt.Sprintf("%s (%s)", i.names, i.reason))
	}
	if len(parts) == 0 {
		return nil
	}
	return []string{"ignoring etcd settings that have no effect in QuorumKV: " + strings.Join(parts, "; ")}
}
