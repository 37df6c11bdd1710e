package settings

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/server"
)

// rawFlag keeps a flag's last text; Load interprets it together with the other sources.
type rawFlag struct {
	text, kind string
	dropped    bool // a repetition of the flag replaced another text
}

func (f *rawFlag) Set(s string) error {
	f.text, f.dropped = s, f.dropped || f.text != "" && f.text != s
	return nil
}
func (f *rawFlag) String() string { return f.text }
func (f *rawFlag) Type() string   { return f.kind }

// AddFlags defines a flag for each setting. The flags of unsupported etcd settings and of former names are hidden.
func AddFlags(flags *pflag.FlagSet) {
	flags.SortFlags = false
	add := func(name, kind, usage, def string) *pflag.Flag {
		f := &pflag.Flag{Name: name, Usage: usage, Value: &rawFlag{kind: kind}, DefValue: def}
		if kind == kindSwitch {
			f.NoOptDefVal = "true"
		}
		flags.AddFlag(f)
		return f
	}
	defaults := server.DefaultConfig()
	for _, s := range settings {
		def := s.bind(&defaults).String()
		if slices.Contains(derived, s.name) {
			def = ""
		}
		add(s.name, s.kind, s.usage, def)
	}
	add("config-file", "file", "path to a YAML configuration file; flags and environment variables take precedence over it, "+
		"but must agree with it in a takeover and under the name etcd", "")
	for _, f := range foreignSettings {
		kind := "text"
		if f.bool {
			kind = kindSwitch
		}
		add(f.name, kind, "etcd setting", "").Hidden = true
	}
	for _, f := range formerNames {
		kind, _ := kindOf(f.now)
		add(f.old, kind, "former name of --"+f.now, "").Hidden = true
	}
}

// DoubleDash rewrites etcd's single-dash form (-data-dir x, -enable-pprof) to the double-dash one for long flags that
// exist. Values of flags stay as they are, whatever they look like.
func DoubleDash(flags *pflag.FlagSet, args []string) []string {
	out := make([]string, 0, len(args))
	for i := 0; i < len(args); i++ {
		arg := args[i]
		if arg == "--" {
			return append(out, args[i:]...)
		}
		name, _, hasValue := strings.Cut(strings.TrimLeft(arg, "-"), "=")
		flag := flags.Lookup(name)
		if flag == nil || len(name) < 2 || !strings.HasPrefix(arg, "-") {
			out = append(out, arg)
			continue
		}
		if !strings.HasPrefix(arg, "--") {
			arg = "-" + arg
		}
		out = append(out, arg)
		if !hasValue && flag.NoOptDefVal == "" && i+1 < len(args) {
			i++
			out = append(out, args[i])
		}
	}
	return out
}
