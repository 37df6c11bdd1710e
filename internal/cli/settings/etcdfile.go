package settings

import (
	"slices"

	"github.com/quorumkv/quorumkv/server"
)

// With a configuration file, etcd ignores its flags and environment variables. A leftover among them has never had an effect, and must
// not gain one when QuorumKV takes etcd's place: it could turn off TLS, open a port or compact the history.

// ownSettings are the settings that etcd does not have, so they cannot be left over from it.
var ownSettings = []string{
	"audit-events", "audit-log", "auto-defrag", "auto-leader-placement", "client-cert-allowed-cn", "disk-ballast-bytes", "drills-token",
	"drop-v2-keys", "enable-drills", "enable-ui", "exact-revisions", "exchange-dead-after", "initial-compression", "join", "leader-priority",
	"observer", "redirect-clients", "replace", "scrub-interval", "scrub-rate-bytes", "serve-before-catch-up", "ui-writes", "zone",
}

// replacesEtcd reports whether the program runs under the name etcd, or is about to take over etcd's data.
func (l *loader) replacesEtcd() bool {
	found, _ := inspect(l.cfg.DataDir) // the start reports an unusable directory
	return l.cfg.EtcdLayout || found == etcdData
}

// checkAgainstFile refuses the flags and environment variables that would make the member differ from an etcd with the same file.
func (l *loader) checkAgainstFile() {
	if l.file == nil || !l.replacesEtcd() {
		return
	}
	for _, s := range settings {
		// Two paths can name one directory, so checkHiddenEtcdData compares those.
		if s.name == "data-dir" || slices.Contains(l.refused, s.name) {
			continue
		}
		g, overridden := l.override(s.name)
		inFile, set := l.file[s.name]
		switch {
		case !overridden:
		case set && !s.same(g, inFile):
			l.wrong("%s contradicts %s, and etcd would follow the file.\nRemove %[1]s, or give both the same value", g.where, inFile.where)
		case !set && l.etcdWouldIgnore(s.name, g) && !s.isDefault(g):
			l.wrong("%s is set, but etcd would ignore it, because it has a configuration file.\nRemove %[1]s, or move it into the file as %s",
				g.where, s.name)
		}
	}
}

// override returns the strongest flag or environment variable for a setting, if the loader has a file.
func (l *loader) override(name string) (given, bool) {
	for _, source := range l.sources[:len(l.sources)-1] {
		if g, ok := source[name]; ok {
			return g, true
		}
	}
	return given{}, false
}

// etcdWouldIgnore reports whether etcd would use a value if it had no configuration file, and would have one. A name affects only the
// default data directory, which has its own check.
func (l *loader) etcdWouldIgnore(name string, g given) bool {
	hasFile := l.flags["config-file"].text != "" || l.etcdEnv["config-file"].text != ""
	forEtcd := g == l.flags[name] || g == l.etcdEnv[name]
	matters := name != "name" && !slices.Contains(ownSettings, name)
	return hasFile && forEtcd && matters
}

// isDefault reports whether a value means the built-in default.
func (s setting) isDefault(g given) bool {
	defaults := server.DefaultConfig()
	value := s.bind(&defaults)
	before := value.String()
	return g.text == "" || value.Set(s.textOf(g)) == nil && value.String() == before
}
