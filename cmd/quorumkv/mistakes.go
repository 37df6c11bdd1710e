package main

import (
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/cli/redact"
	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/cli/spelling"
)

// usageError marks mistakes in flags, environment or configuration file, which starting again cannot mend. Several of them
// are joined by errors.Join.
type usageError struct{ error }

func (e usageError) Unwrap() error { return e.error }

// lines is the text of an error: each mistake in a configuration, and anything else, has a line, and another one for its remedy.
func lines(err error) []string {
	usage, ok := errors.AsType[usageError](err)
	if !ok {
		return causeAndRemedy(err)
	}
	joined, ok := usage.error.(interface{ Unwrap() []error })
	if !ok {
		return causeAndRemedy(usage.error)
	}
	var all []string
	for _, err := range joined.Unwrap() {
		all = append(all, lines(usageError{err})...)
	}
	return all
}

// setArgs gives root its command line. When a flag of it does not exist, all other mistakes are reported as well.
func setArgs(root *cobra.Command, args []string) {
	args = settings.DoubleDash(root.Flags(), args)
	root.SetArgs(args)
	root.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		unknown := unknownFlags(root.Flags(), args)
		if cmd != root || len(unknown) == 0 {
			return flagError(cmd.Flags(), err)
		}
		var problems []error
		for _, name := range unknown {
			problems = append(problems, unknownFlag(root.Flags(), name))
		}
		known := pflag.NewFlagSet("", pflag.ContinueOnError)
		known.ParseErrorsAllowlist.UnknownFlags = true
		settings.AddFlags(known)
		if err := known.Parse(args); err != nil && !errors.Is(err, pflag.ErrHelp) {
			problems = append(problems, err)
		}
		return usageError{errors.Join(append(problems, settings.Check(known, os.Environ(), namedEtcd()))...)}
	})
}

// unknownFlags returns the flags of a command line that do not exist. Like pflag it takes the word behind one for its value
// unless that begins with a dash.
func unknownFlags(flags *pflag.FlagSet, args []string) []string {
	var unknown []string
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		name, _, hasValue := strings.Cut(strings.TrimLeft(redact.String(args[i]), "-"), "=")
		if !strings.HasPrefix(args[i], "-") || name == "" {
			continue
		}
		flag := flags.Lookup(name)
		if flag == nil && len(name) == 1 {
			flag = flags.ShorthandLookup(name)
		}
		if flag == nil {
			unknown = append(unknown, name)
		}
		if valueFollows := flag == nil || flag.NoOptDefVal == ""; valueFollows && !hasValue && i+1 < len(args) &&
			(flag != nil || !strings.HasPrefix(args[i+1], "-")) {
			i++
		}
	}
	return unknown
}

// flagError says what pflag found wrong in one line, with the flag that was probably meant.
func flagError(flags *pflag.FlagSet, err error) error {
	if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok {
		return usageError{unknownFlag(flags, unknown.GetSpecifiedName())}
	}
	return usageError{err}
}

func unknownFlag(flags *pflag.FlagSet, name string) error {
	var names []string
	flags.VisitAll(func(f *pflag.Flag) {
		if !f.Hidden {
			names = append(names, f.Name)
		}
	})
	return fmt.Errorf("unknown flag --%s%s", name, spelling.Suggest(name, names, "--%s"))
}
