package recovery

import (
	"fmt"
	"io"
	"slices"

	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// writeCorruptRows is the part of the plan's losses that a salvage causes.
func (t planText) writeCorruptRows(w io.Writer) {
	for _, r := range t.CorruptRows {
		fmt.Fprintf(w, "  %s\n", describeRow(r))
	}
	if slices.ContainsFunc(t.CorruptRows, func(r mvcc.CorruptRow) bool { return !r.Confirmed }) {
		fmt.Fprintf(w, "  Warning: an unconfirmed row may belong to any key. That key would be missing, have an older value, or exist\n"+
			"  although it was deleted. Compare the result with a backup or with the application's records\n")
	}
	if t.MayLackKeys() && t.Omitted != nil {
		fmt.Fprintf(w, "  The WAL is not replayed, because its transactions may depend on a corrupt row\n")
	}
	if len(t.CorruptRows) > 0 && len(t.Dropped) > 0 {
		fmt.Fprintf(w, "  Another member probably has these rows intact, so prefer its directory\n")
	}
}

func describeRow(r mvcc.CorruptRow) string {
	where := fmt.Sprintf("corrupt row at revision %d", r.Revision)
	if r.Revision == 0 {
		where = "corrupt row at an unknown revision"
	}
	if !r.Confirmed {
		where += ", unconfirmed"
	}
	switch {
	case len(r.Key) == 0:
		return fmt.Sprintf("a change of a key whose name is unreadable (%s)", where)
	case r.Dropped:
		return fmt.Sprintf("key %q, which is dropped (%s)", r.Key, where)
	}
	return fmt.Sprintf("only history of key %q (%s)", r.Key, where)
}
