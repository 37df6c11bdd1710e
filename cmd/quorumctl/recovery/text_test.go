package recovery

import (
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/storage/mvcc"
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

func TestPlanNamesCorruptRows(t *testing.T) {
	var out strings.Builder
	planText{Plan: recovery.Plan{Omitted: &recovery.Range{First: 8, Last: 9}, CorruptRows: []mvcc.CorruptRow{
		{Revision: 2, Key: []byte("a"), Confirmed: true}, {Revision: 3, Key: []byte("b\n"), Confirmed: true, Dropped: true}, {},
	}}}.write(&out)
	for _, want := range []string{
		`only history of key "a" (corrupt row at revision 2)`,
		`key "b\n", which is dropped (corrupt row at revision 3)`,
		"name is unreadable (corrupt row at an unknown revision, unconfirmed)",
		"have an older value", "The WAL is not replayed", "indexes 8 to 9",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("want %q in\n%s", want, &out)
		}
	}
}
