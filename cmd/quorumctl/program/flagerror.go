package program

import (
	"errors"
	"regexp"
	"slices"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// FlagError says which flag is wrong, what was given and what is allowed. The first line is pflag's, as etcdctl's is.
func FlagError(cmd *cobra.Command, err error) error {
	if errors.Is(err, pflag.ErrHelp) {
		return err
	}
	if f := missing(cmd.CommandPath(), cmd.Flags().Arg(0)); f != nil {
		return f
	}
	f := &exit.Error{Code: exit.Failure, Err: err}
	if text := loginValue.ReplaceAllString(err.Error(), "$1(hidden)"); text != err.Error() {
		f.Because("%s", text)
	}
	var unknown *pflag.NotExistError
	var invalid *pflag.InvalidValueError
	switch {
	case errors.As(err, &unknown):
		if login := logins[unknown.GetSpecifiedName()]; login != "" && unknown.GetSpecifiedShortnames() != "" {
			if len(unknown.GetSpecifiedShortnames()) > 1 {
				f.Because("unknown shorthand flag: '%s'", unknown.GetSpecifiedName())
			}
			f.Hint("did you mean --%s?", login)
			break
		}
		if near := nearest(unknown.GetSpecifiedName(), flagNames(cmd)); near != "" {
			f.Hint("did you mean --%s?", near)
		}
	case errors.As(err, &invalid):
		f.Hint("--%s is %q; allowed: %s", invalid.GetFlag().Name, invalid.GetValue(),
			allowedText(invalid.GetFlag().Value.Type()))
	}
	return f.Hint("see `%s --help`", cmd.CommandPath())
}

// logins are letters that other programs have for the flags with which one logs in. What follows such a letter may be a password, so
// no error repeats it.
var logins = map[string]string{"p": "password", "u": "user"}

// loginValue matches the value of a mistyped flag, as in -dest-user=name:password, or in "--password secret" as one argument.
var loginValue = regexp.MustCompile(`(?is)(-[\w-]*(?:pass|token|user)[\w-]*[= ]).+`)

func flagNames(cmd *cobra.Command) []string {
	var names []string
	cmd.Flags().VisitAll(func(f *pflag.Flag) { names = append(names, f.Name) })
	slices.Sort(names)
	return names
}

func allowedText(kind string) string {
	switch kind {
	case "bool":
		return "true, false"
	case "duration":
		return "a duration such as 500ms, 5s or 1m"
	case "int", "int64":
		return "a whole number"
	default:
		return "a " + kind
	}
}
