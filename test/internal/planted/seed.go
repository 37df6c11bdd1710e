package planted

import (
	"fmt"
	"os"
	"regexp"
	"strings"
)

// SetSeed changes the simulator seed in the file that defines a bug.
func (t Tree) SetSeed(b Bug, seed uint64) error {
	name, _, _ := strings.CutLast(b.Position, ":")
	text, err := os.ReadFile(t.Path(name))
	if err != nil {
		return err
	}
	upToSeed := regexp.MustCompile(`(?ms)^(bug: ` + regexp.QuoteMeta(b.Name) + `\n.*?^detector: sim)[ 0-9]*$`)
	return os.WriteFile(t.Path(name), upToSeed.ReplaceAll(text, fmt.Appendf(nil, "$1 %d", seed)), 0o644)
}
