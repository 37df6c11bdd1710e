package planted

import (
	"fmt"
	"os"
	"testing"
)

func TestSetSeedChangesOneBug(t *testing.T) {
	const bugs = "bug: ab\ndetector: sim 1\n\nbug: a\nwhat: It fails.\ndetector: sim%s\n\nbug: b\ndetector: sim 3\n"
	for _, old := range []string{"", " 1685"} {
		tree := Tree(t.TempDir())
		if err := os.WriteFile(tree.Path("f.txt"), fmt.Appendf(nil, bugs, old), 0o644); err != nil {
			t.Fatal(err)
		}
		if err := tree.SetSeed(Bug{Name: "a", Position: "f.txt:4"}, 17); err != nil {
			t.Fatal(err)
		}
		if got, _ := os.ReadFile(tree.Path("f.txt")); string(got) != fmt.Sprintf(bugs, " 17") {
			t.Errorf("the file has:\n%s", got)
		}
	}
}
