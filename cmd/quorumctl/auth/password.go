package auth

import (
	"fmt"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

const interactiveUsage = "prompt for the password twice; if false, read it once from standard input"

// askNewPassword asks for the new password of a user, twice if it is interactive.
func askNewPassword(run *program.Run, user string, interactive bool) (string, error) {
	if !interactive {
		password, err := run.TakePassword("Password of " + user)
		if err != nil {
			return "", unreadable(err)
		}
		if password == "" { // etcd's scripts make users for certificates like this
			fmt.Fprintf(run.Stderr, "Note: the password is empty, so %s can only log in with a client certificate. To read a password "+
				"from standard input, use --interactive=false.\n", user)
		}
		return password, nil
	}
	password, err := run.AskPassword("Password of " + user)
	if err != nil {
		return "", unreadable(err)
	}
	if password == "" {
		return "", emptyPassword().Hint("%s", piped)
	}
	again, err := run.AskPassword("Type password of " + user + " again for confirmation")
	if err != nil {
		return "", unreadable(err)
	}
	if again != password {
		f := exit.Errorf(exit.BadArgs, "given passwords are different")
		if again == "" {
			return "", f.Hint("%s", piped)
		}
		return "", f.Hint("nothing was changed; try again")
	}
	return password, nil
}

const piped = "enter the password twice, or add --interactive=false to read it once from standard input"

func emptyPassword() *exit.Error { return exit.Errorf(exit.BadArgs, "empty password") }

func unreadable(err error) error {
	return exit.Errorf(exit.BadArgs, "failed to ask password: %w", err).
		Hint("to read the password from a file, add --interactive=false < FILE")
}
