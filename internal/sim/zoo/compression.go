package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// compressionBugs are about compressed requests and rows, and about when compression is enabled.
var compressionBugs = []Bug{
	{
		Name: "compressed-below-its-level",
		What: "A member compresses requests before compression is enabled. Older members cannot apply them.",
		Edits: []mutant.Edit{{File: "storage/apply/compression.go",
			Old: "v == nil || !v.Compresses() || ", New: "v == nil || "}},
	},
	{
		Name: "rows-compressed-below-their-level",
		What: "A flush compresses rows before compression is enabled. After a rollback the older build finds a corrupt state file.",
		Edits: []mutant.Edit{{File: "storage/apply/flush.go",
			Old: "	if m.roster.get().Level >= levelCompression {\n", New: "	if m.roster.get().Level >= levelUsers {\n"}},
		Test: &mutant.Test{Package: "storage/apply", Run: "TestCompressionNeedsItsLevel"},
	},
	{
		Name: "compressed-without-permissions",
		What: "A compressed request is executed without a permission check.",
		Edits: []mutant.Edit{{File: "storage/apply/compression.go",
			Old: "	return m.executeRequest(r, want)\n",
			New: "	if r.Put != nil {\n		return m.put(r.Put, want)\n	}\n	return m.txn(r.Txn, want)\n"}},
		Test: &mutant.Test{Package: "storage/apply", Run: "TestCompressedRequestNeedsPermission"},
	},
	{
		Name:  "expanded-length-unchecked",
		What:  "Memory is allocated for whatever length a compressed request claims, so one bad entry exhausts the memory of every member.",
		Edits: []mutant.Edit{{File: "internal/wire/compression/compression.go", Old: " || n > MaxBytes {", New: " {"}},
		Test:  &mutant.Test{Package: "storage/apply", Run: "TestMalformedCompressedRequest"},
	},
	{
		Name: "round-trip-unchecked",
		What: "A block is used without expanding it once, so a bug in the encoder destroys a value on every member.",
		Edits: []mutant.Edit{{File: "internal/wire/compression/compression.go",
			Old: "err != nil || !bytes.Equal(s.expanded, data) {", New: "err != nil && !bytes.Equal(s.expanded, data) {"}},
		Test: &mutant.Test{Package: "internal/wire/compression", Run: "TestFaultyEncoder"},
	},
	{
		Name: "hashkv-of-compressed-rows",
		What: "HashKV covers rows as they are stored. It differs from etcd's, and between members that have flushed different rows.",
		Edits: []mutant.Edit{{File: "storage/mvcc/hash.go",
			Old: "	pair, err := expandPair(value, &h.buf)\n", New: "	pair, err := value, error(nil)\n"}},
		Test: &mutant.Test{Package: "storage/mvcc", Run: "TestCompressedRows"},
	},
	{
		Name: "export-of-compressed-rows",
		What: "A snapshot for a client has rows as they are stored, which etcd cannot read.",
		Edits: []mutant.Edit{{File: "storage/mvcc/export.go",
			Old: "	case err != nil || !isCompressed(content):\n", New: "	case err != nil || len(content) > 0:\n"}},
	},
	{
		Name: "compressed-applied-without-limit",
		What: "Compressed entries are applied however much is unflushed, so a member that catches up expands all of them at once.",
		Edits: []mutant.Edit{{File: "storage/apply/machine.go",
			Old: "m.reached(limit) && hasCompressed(e) {", New: "m.reached(limit) && hasCompressed(e) && false {"}},
		Test: &mutant.Test{Package: "storage/apply", Run: "TestCompressedEntriesWaitForAFlush"},
	},
	{
		Name: "recovery-forgets-compression",
		What: "A recovered cluster begins at a lower level than its compressed rows need, so an older build opens it.",
		Edits: []mutant.Edit{{File: "storage/apply/state.go",
			Old: "		level = s.roster.get().Level\n", New: "		level = levelUsers\n"}},
		Test: &mutant.Test{Package: "storage/apply", Run: "TestRefoundKeepsCompression"},
	},
	{
		Name: "compression-enabled-by-late-member",
		What: "An initial member that first starts after its cluster has been upgraded enables compression, which prevents a rollback.",
		Edits: []mutant.Edit{{File: "raftnode/compression.go",
			Old: "case hello.Last <= c.base && ", New: "case "}},
		Test: &mutant.Test{Package: "raftnode", Run: "TestScripts/compression_late"},
	},
}
