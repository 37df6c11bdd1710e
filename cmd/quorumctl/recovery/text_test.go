package recovery

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/storage/recovery"
)

// The directory of a removed member may lack its name. The start command then has no placeholder that could be pasted as a name.
func TestStartCommand(t *testing.T) {
	for name, want := range map[string]string{"n1": "quorumkv --name n1 --data-dir new ...", "": "quorumkv --data-dir new ..."} {
		var out strings.Builder
		recoverRun{dir: "old", to: "new"}.writeDone(&out, recovery.Plan{Member: recovery.Member{Name: name}}, recovery.Founded{}, 1)
		if !strings.Contains(out.String(), want) || strings.Contains(out.String(), "NAME") {
			t.Errorf("member %q: want %q in\n%s", name, want, &out)
		}
	}
}
