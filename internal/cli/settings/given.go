package settings

import (
	"github.com/spf13/pflag"
	"regexp"

	"github.com/quorumkv/quorumkv/internal/cli/values"
)

// given is the text of one setting and where it stands, for messages.
type given struct {
	text    string // without what stands around the value by mistake
	literal string // as it was written
	where   string
	by      strength
}

// source is what one place says, by the name of the setting.
type source map[string]given

// strength tells who gave a setting. An address to announce that is weaker than the address to listen on does not belong to
// it.
type strength int

const (
	nobody   strength = iota
	packager          // QUORUMKV_DEFAULT_*: an image or a package, for whoever says nothing else
	operator          // a flag, a variable or the configuration file
)

func newGiven(text, where string, by strength) given {
	return given{values.Bare(text), text, where, by}
}

// looksAdditive recognizes the flags for files, keys and allowed names, whose repetition was probably meant to add a value. Scripts repeat the
// other flags to override them.
var looksAdditive = regexp.MustCompile(`-(file|token|outputs|log|cn|hostname)$`).MatchString

// readFlags takes the last value of a repeated flag, as etcd does.
func (l *loader) readFlags(flags *pflag.FlagSet) source {
	values := source{}
	flags.Visit(func(f *pflag.Flag) {
		name, g := presentName(f.Name), newGiven(f.Value.String(), "--"+f.Name, operator)
		earlier := values[name].text // under the flag's other name
		raw, _ := f.Value.(*rawFlag)
		if dropped := raw != nil && raw.dropped || earlier != "" && earlier != g.text; dropped && looksAdditive(name) {
			l.warn("--%s is given more than once, and only its last value is used", name)
		}
		values[name] = g
	})
	return values
}
