package local

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/shellword"
)

// Wipe deletes the data of a node that does not run.
func (n *Node) Wipe() error {
	if n.Runs() {
		return fmt.Errorf("delete the data of %s: it is still running", n.Name)
	}
	return os.RemoveAll(n.Data)
}

var errAlone = errors.New("no other member is running")

// Replace starts a new member in the place of the node, whose data is gone for good. It returns the command, as an operator types it.
func (n *Node) Replace() (command string, err error) {
	nodes := n.cluster.Nodes()
	i := slices.IndexFunc(nodes, func(other *Node) bool { return other != n && other.Runs() })
	if i < 0 {
		return "", fmt.Errorf("replace %s: %w", n.Name, errAlone)
	}
	args := append(n.arguments(), "--join", nodes[i].ClientURL(), "--replace")
	words := []string{serverName}
	for _, arg := range args {
		words = append(words, shellword.Quote(arg))
	}
	return strings.Join(words, " "), n.run(args)
}
