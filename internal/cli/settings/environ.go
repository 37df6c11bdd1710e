package settings

import (
	"fmt"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/spelling"
	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/server"
)

// packagedPrefix begins the variables that give a setting a default weaker than every other source. Images and packages
// set them, so that they never hide what an operator wrote.
const packagedPrefix = "QUORUMKV_DEFAULT_"

// environment is the process's variables. An empty one counts as not there, and variables of other names disturb nobody:
// Kubernetes makes ETCD_PORT and the like for a service called etcd.
type environment map[string]string

func newEnvironment(environ []string) environment {
	e := environment{}
	for _, entry := range environ {
		if key, text, _ := strings.Cut(entry, "="); values.Bare(text) != "" {
			e[key] = text
		}
	}
	return e
}

// prefixes begin the variables of operators, the stronger first.
func (environment) prefixes() []string { return values.EnvPrefixes }

func (e environment) source(prefix string) source {
	by := operator
	if prefix == packagedPrefix {
		by = packager
	}
	values := source{}
	for _, name := range variableNames() {
		if text, ok := e[prefix+suffixOf(name)]; ok {
			values[presentName(name)] = newGiven(text, prefix+suffixOf(name), by)
		}
	}
	return values
}

// misspelt returns a warning for each variable that is no setting but has nearly the name of one.
func (e environment) misspelt() []string {
	var suffixes []string
	for _, name := range variableNames() {
		suffixes = append(suffixes, suffixOf(name))
	}
	var warnings []string
	for variable := range e {
		for _, prefix := range append([]string{packagedPrefix}, e.prefixes()...) {
			if len(variable) < len(prefix) || !strings.EqualFold(variable[:len(prefix)], prefix) {
				continue
			}
			suffix := variable[len(prefix):]
			if variable[:len(prefix)] == prefix && slices.Contains(suffixes, suffix) {
				break
			}
			if hint := spelling.Suggest(suffix, suffixes, prefix+"%s"); hint != "" {
				warnings = append(warnings, fmt.Sprintf("the environment variable %s is not a setting%s", variable, hint))
				break
			}
		}
	}
	slices.Sort(warnings)
	return warnings
}

// checkRootPassword handles the variables with which Bitnami's image enables authentication in a new cluster. Their user would believe
// the data to be protected. An existing cluster keeps its own users.
func (l *loader) checkRootPassword(e environment) {
	const enable = "`quorumctl user add root` and `quorumctl auth enable`"
	for _, variable := range []string{"ETCD_ROOT_PASSWORD", "ETCD_ROOT_PASSWORD_FILE"} {
		switch _, set := e[variable]; {
		case !set:
		case l.mayBootstrap():
			l.wrong("%s does not set a password, so the new cluster would serve everybody.\nRemove %[1]s, start the cluster, and run %s", variable, enable)
		default:
			l.warn("%s is ignored: it does not set a password or enable authentication. Check with `quorumctl auth status`; to enable "+
				"authentication, run %s", variable, enable)
		}
	}
}

// mayBootstrap reports whether the member may start a new, empty cluster.
func (l *loader) mayBootstrap() bool {
	joins := len(l.cfg.Join) > 0 || l.cfg.InitialClusterState == server.ClusterStateExisting
	found, err := inspect(l.cfg.DataDir)
	return !joins && err == nil && found == noData
}

// variableNames are the settings that a variable may give.
func variableNames() []string { return append(fileNames(), "config-file") }

func suffixOf(name string) string { return strings.ToUpper(strings.ReplaceAll(name, "-", "_")) }
