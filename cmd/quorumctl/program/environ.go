package program

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// environPrefixes are the prefixes of environment variables. The first wins.
var environPrefixes = []string{"QUORUMCTL_", "ETCDCTL_"}

// notFlags are variables with those prefixes that are not flags of every command: the version switch that etcdctl 3.3
// needed, flags of `endpoint`, `drill`, `snapshot` and `backup`, and the arguments of `watch`.
var notFlags = []string{
	"API", "CLUSTER", "DRILLS_TOKEN", "WATCH_KEY", "WATCH_RANGE_END",
	"IDENTITY", "INTERVAL", "KEEP", "LISTEN_METRICS", "RECIPIENT", "RECIPIENTS_FILE", "S3_INSTANCE_ROLE", "S3_SSE", "S3_SSE_KMS_KEY_ID", "TEMP_DIR",
}

const fromEnviron = "from-environ"

// FromEnviron lets [Run.ApplyEnviron] set flags of one command. Their variables belong in notFlags.
func FromEnviron(cmd *cobra.Command, flags ...string) {
	for _, name := range flags {
		cmd.Flags().Lookup(name).Annotations = map[string][]string{fromEnviron: nil}
	}
}

// ApplyEnviron sets the flags that cmd inherits, and the flags of [FromEnviron], from their environment variables, unless the command line
// gives them. An empty variable counts as absent.
func (run *Run) ApplyEnviron(cmd *cobra.Command) error {
	set := make(map[string]string)
	for _, kv := range run.Environ {
		if name, value, ok := strings.Cut(kv, "="); ok {
			set[name] = value
		}
	}

	var err error
	var known []string
	apply := func(f *pflag.Flag) {
		known = append(known, environName(f.Name))
		if f.Changed || err != nil {
			return
		}
		for i, prefix := range environPrefixes {
			name := prefix + environName(f.Name)
			value := asMeant(f, set[name])
			if value == "" {
				continue
			}
			for _, weaker := range environPrefixes[i+1:] {
				if hidden := weaker + environName(f.Name); set[hidden] != "" && set[hidden] != set[name] {
					run.Warnf("%s overrides %s, which has a different value", name, hidden)
				}
			}
			_ = cmd.Flags().SetAnnotation(f.Name, setByEnviron, nil) // the flag exists
			if setErr := cmd.Flags().Set(f.Name, value); setErr != nil {
				err = exit.Errorf(exit.BadArgs, "invalid environment variable %s: %w", name, setErr).
					Hint("%s is %q; allowed: %s", name, value, allowedText(f.Value.Type()))
			}
			return
		}
	}
	cmd.InheritedFlags().VisitAll(apply)
	cmd.LocalFlags().VisitAll(func(f *pflag.Flag) {
		if _, ok := f.Annotations[fromEnviron]; ok {
			apply(f)
		}
	})
	if err != nil {
		return err
	}
	run.warnUnknown(known)
	return nil
}

// asMeant takes the value of a flag out of a variable as people, docker --env-file and systemd write it. A password may begin
// and end with anything.
func asMeant(f *pflag.Flag, text string) string {
	switch {
	case secret(f.Name):
		return text
	case f.Value.Type() == "bool":
		if on, err := values.Switch(values.Bare(text)); err == nil {
			return strconv.FormatBool(on)
		}
	case f.Name == "write-out":
		return strings.ToLower(values.Bare(text))
	}
	return values.Bare(text)
}

func secret(flag string) bool {
	return flag == "user" || flag == "password" || flag == "auth-jwt-token"
}

// Variable returns the value of QUORUMCTL_<name> or ETCDCTL_<name>, for names that are not flags of every command, or "".
func (run *Run) Variable(name string) string {
	for _, prefix := range environPrefixes {
		for _, kv := range run.Environ {
			if value, ok := strings.CutPrefix(kv, prefix+name+"="); ok && value != "" {
				return value
			}
		}
	}
	return ""
}

// Getenv returns a variable by its full name, or "".
func (run *Run) Getenv(name string) string {
	for _, kv := range run.Environ {
		if value, ok := strings.CutPrefix(kv, name+"="); ok {
			return value
		}
	}
	return ""
}

// warnUnknown warns of variables with the prefixes of quorumctl that have no effect. Most are misspelt.
func (run *Run) warnUnknown(known []string) {
	for _, kv := range run.Environ {
		name, _, _ := strings.Cut(kv, "=")
		for _, prefix := range environPrefixes {
			suffix, ours := strings.CutPrefix(name, prefix)
			if !ours || slices.Contains(known, suffix) || slices.Contains(notFlags, suffix) {
				continue
			}
			if near := nearest(suffix, known); near != "" {
				run.Warnf("unknown environment variable %s; did you mean %s%s?", name, prefix, near)
			} else {
				run.Warnf("unknown environment variable %s", name)
			}
		}
	}
}

// LogSettings writes the effective settings in the form in which the environment would set them, without secrets.
func (run *Run) LogSettings(cmd *cobra.Command) {
	cmd.InheritedFlags().VisitAll(func(f *pflag.Flag) {
		value := f.Value.String()
		switch f.Name {
		case "password", "auth-jwt-token":
			if value != "" {
				value = "(hidden)"
			}
		case "user":
			if name, _, ok := strings.Cut(value, ":"); ok {
				value = name + ":(hidden)"
			}
		}
		fmt.Fprintf(run.Stderr, "%s%s=%s\n", environPrefixes[0], environName(f.Name), value)
	})
}

func environName(flag string) string {
	return strings.ToUpper(strings.ReplaceAll(flag, "-", "_"))
}
