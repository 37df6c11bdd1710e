package program

import (
	"strings"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
)

// NotYet lists the commands of etcdutl that quorumctl lacks, and what to do instead. To add such a command, remove it here: no other
// place names it.
var NotYet = []struct{ Command, Instead string }{
	{"hashkv", "hash the running members instead: quorumctl endpoint hashkv --cluster"},
	{"migrate", "no migration is needed: a member opens data directories written by earlier versions"},
}

// missing explains that a command of NotYet is missing, or returns nil. above is the path of the command above it.
func missing(above, name string) *exit.Error {
	_, parents, _ := strings.Cut(above, " ") // without the name of the program
	wanted := strings.TrimSpace(parents + " " + name)
	for _, m := range NotYet {
		if m.Command == wanted {
			return exit.Errorf(exit.Failure, "`%s %s` is not supported", above, name).Hint("%s", m.Instead)
		}
	}
	return nil
}
