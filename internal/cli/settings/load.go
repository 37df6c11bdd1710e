package settings

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"go.etcd.io/etcd/client/pkg/v3/srv"

	"github.com/quorumkv/quorumkv/server"
	"github.com/quorumkv/quorumkv/transport/peerpb"
)

// loader puts a configuration together: flag > QUORUMKV_* > ETCD_* > --config-file > QUORUMKV_DEFAULT_* > built-in default,
// each setting by itself. It goes on after a mistake, so that an operator hears of all of them at once.
type loader struct {
	cfg      server.Config
	sources  []source         // what an operator said, the strongest first
	flags    source           // the first of sources
	etcdEnv  source           // the ETCD_ variables, which are also in sources
	file     source           // the configuration file, if there is one; it is also the last of sources
	service  []fileKey        // its keys for the discovery service
	packaged source           // what counts when no operator said anything
	taken    map[string]given // the settings that count
	refused  []string         // the settings whose text means nothing
	problems []error
	warnings []string
	idle     idleSettings
}

// Load returns the configuration with what should be logged as a warning, or everything that is wrong with it. namedEtcd is set if the
// program runs under the name etcd. For a new member with --discovery-srv, Load queries DNS, and may return a [DiscoveryError].
func Load(flags *pflag.FlagSet, environ []string, namedEtcd bool) (server.Config, []string, error) {
	return load(flags, environ, namedEtcd, srv.GetClient)
}

// Check returns the mistakes in a configuration, without querying DNS.
func Check(flags *pflag.FlagSet, environ []string, namedEtcd bool) error {
	return errors.Join(newLoader(flags, environ, namedEtcd).problems...)
}

func load(flags *pflag.FlagSet, environ []string, namedEtcd bool, lookup lookupSRV) (server.Config, []string, error) {
	l := newLoader(flags, environ, namedEtcd)
	err := errors.Join(l.problems...)
	if err == nil {
		err = l.discover(lookup)
	}
	if err != nil {
		return server.Config{}, nil, err
	}
	return l.cfg, slices.Concat(l.warnings, l.idle.warnings()), nil
}

// secrets matches what an error must not repeat from a value: the password of a URL, and PEM content, also in base64.
var secrets = regexp.MustCompile(`(:)[^/\s,"][^\s,"]*(@)|-----BEGIN[^"]*?-----END[A-Z ]*-----|-----BEGIN[^"]*|LS0tLS1CRUdJTi[\w+/=]*`)

// newLoader reads and checks all sources.
func newLoader(flags *pflag.FlagSet, environ []string, namedEtcd bool) *loader {
	l := &loader{cfg: server.DefaultConfig(), taken: map[string]given{}}
	l.cfg.EtcdLayout = namedEtcd
	complete := l.read(flags, environ)
	for _, s := range settings {
		l.take(s)
	}
	if complete {
		l.derive()
		l.judgeRetention()
		l.capRequestBytes()
		l.validate()
		l.checkHiddenEtcdData()
		l.checkAgainstFile()
		l.checkRootPassword(newEnvironment(environ))
		l.checkLogRotation()
	}
	if l.cfg.UnsafeNoFsync {
		l.warn("%s does not disable fsync: every write is still synced to disk", l.taken["unsafe-no-fsync"].where)
	}
	for _, f := range foreignSettings {
		l.judge(f)
	}
	for _, v := range l.service {
		l.rejectDiscovery(v.name, v.where)
	}
	for i, err := range l.problems {
		if text := secrets.ReplaceAllString(err.Error(), "$1[redacted]$2"); text != err.Error() {
			l.problems[i] = errors.New(text)
		}
	}
	return l
}

// LoadFile is Load for a command line that has only --config-file, in an empty environment.
func LoadFile(path string) (server.Config, []string, error) {
	flags := pflag.NewFlagSet("", pflag.ContinueOnError)
	AddFlags(flags)
	if err := flags.Set("config-file", path); err != nil {
		return server.Config{}, nil, err
	}
	return Load(flags, nil, false)
}

func (l *loader) wrong(format string, args ...any) {
	l.problems = append(l.problems, fmt.Errorf(format, args...))
}

func (l *loader) warn(format string, args ...any) {
	l.warnings = append(l.warnings, fmt.Sprintf(format, args...))
}

// read fills the sources. It tells whether the configuration file, if there is one, could be read: without it nobody
// knows what is missing.
func (l *loader) read(flags *pflag.FlagSet, environ []string) bool {
	environment := newEnvironment(environ)
	l.flags, l.etcdEnv = l.readFlags(flags), environment.source("ETCD_")
	l.sources = []source{l.flags}
	for _, prefix := range environment.prefixes() {
		l.sources = append(l.sources, environment.source(prefix))
	}
	l.packaged = environment.source(packagedPrefix)
	l.warnings = append(l.warnings, environment.misspelt()...)

	path := l.strongest("config-file", func(a, b given) bool { return a.text == b.text })
	if path.text == "" {
		path = l.packaged["config-file"]
	}
	if path.text == "" {
		return true
	}
	file, err := readFile(path.text, l.cfg.EtcdLayout)
	if err != nil {
		l.problems = append(l.problems, err)
		return false
	}
	l.sources, l.file, l.service = append(l.sources, file.values), file.values, file.discovery
	l.problems = append(l.problems, file.problems...)
	l.warnings = append(l.warnings, file.warnings...)
	return true
}

// strongest returns a setting from the first source that has it. An empty text in it means the default. Who gives a flag
// sees what it replaces; a variable may have been set long ago, or by somebody else, so that it is worth a warning when it
// hides another value.
func (l *loader) strongest(name string, same func(a, b given) bool) given {
	for i, source := range l.sources {
		g, ok := source[name]
		if !ok {
			continue
		}
		for _, weaker := range l.sources[i+1:] {
			if other, ok := weaker[name]; ok && i > 0 && !same(g, other) {
				l.warn("%s overrides %s, which has a different value", g.where, other.where)
			}
		}
		return g
	}
	return given{}
}

// take sets one field of the configuration.
func (l *loader) take(s setting) {
	g := l.strongest(s.name, s.same)
	if g.text == "" {
		g = l.packaged[s.name]
	}
	if g.text == "" {
		return
	}
	l.taken[s.name] = g
	if s.kind == kindText && g.literal != g.text {
		l.warn("%s has quotes or spaces around its value, and they are treated as part of the value", g.where)
	}
	if err := s.bind(&l.cfg).Set(s.textOf(g)); err != nil {
		l.wrong("%s: %w", g.where, quoting(s.textOf(g), err))
		l.refused = append(l.refused, s.name)
	} else if octal, decimal, differ := octalReading(g.text); differ && slices.Contains(numbers, s.kind) {
		l.warn("%s: %s has a leading 0 and is read as octal, which is %d: write %d if you meant decimal", g.where, g.text, octal, decimal)
	}
}

// capRequestBytes accepts, under the name etcd, a limit that only etcd can reach.
func (l *loader) capRequestBytes() {
	if l.cfg.EtcdLayout && l.cfg.MaxRequestBytes > peerpb.MaxCommand {
		l.cfg.MaxRequestBytes = peerpb.MaxCommand
		l.warn("%s is lowered to the maximum of %d: larger requests are rejected", l.taken["max-request-bytes"].where, peerpb.MaxCommand)
	}
}

// quoting puts the text in front of what is wrong with it, unless that has it already.
func quoting(text string, err error) error {
	quoted := strconv.Quote(text)
	if strings.Contains(err.Error(), quoted) {
		return err
	}
	return fmt.Errorf("%s: %w", quoted, err)
}

// validate adds what server.Config says, with the place where each setting stands. What only follows from a value that was
// refused is left out.
func (l *loader) validate() {
	joined, _ := l.cfg.Validate().(interface{ Unwrap() []error })
	if joined == nil {
		return
	}
	for _, err := range joined.Unwrap() {
		wrong, ok := errors.AsType[*server.SettingError](err)
		if !ok {
			l.problems = append(l.problems, err)
			continue
		}
		if slices.ContainsFunc(l.refused, func(name string) bool { return strings.Contains(wrong.Error(), name) }) {
			continue
		}
		if g, ok := l.taken[wrong.Setting]; ok {
			wrong = &server.SettingError{Setting: g.where, Problem: wrong.Problem}
		}
		l.problems = append(l.problems, wrong)
	}
}

// derived are the settings whose defaults follow from others.
var derived = []string{"data-dir", "initial-advertise-peer-urls", "initial-cluster"}

// derive fills in the defaults of derived settings.
func (l *loader) derive() {
	c := &l.cfg
	if l.taken["listen-client-urls"].by > l.taken["advertise-client-urls"].by {
		l.problems = append(l.problems, server.ErrAdvertiseClientURLs)
	}
	l.placeData()
	if l.taken["listen-peer-urls"].by > l.taken["initial-advertise-peer-urls"].by {
		c.AdvertisePeerURLs = slices.Clone(c.ListenPeerURLs)
		for i := range c.AdvertisePeerURLs {
			// Nobody can call a wildcard address. The loopback address serves a cluster of one; a larger one has an
			// --initial-cluster, and a difference to it is an error.
			if u := &c.AdvertisePeerURLs[i]; u.Hostname() == "0.0.0.0" || u.Hostname() == "::" {
				u.Host = "127.0.0.1:" + u.Port()
			}
		}
	}
	if l.taken["initial-cluster"].by == nobody {
		c.InitialCluster = []server.InitialMember{{Name: c.Name, PeerURLs: slices.Clone(c.AdvertisePeerURLs)}}
	}
}
