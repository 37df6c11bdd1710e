package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// scalingBugs change the cost of a request and not its result. The scaling test must find them.
var scalingBugs = []Bug{
	{
		Name: "watch-close-quadratic",
		What: "Removing a watcher visits all other watchers of its stream: closing a stream with many watchers stalls the Raft loop.",
		Edits: []mutant.Edit{{
			File: "storage/watch/stream.go",
			Old:  "	delete(s.byID, w.id)\n",
			New:  "	delete(s.byID, w.id)\n	var latest int64\n	for _, o := range s.all {\n		latest = max(latest, o.start)\n	}\n",
		}},
		Test: &mutant.Test{Package: "internal/dev/scaling", Run: "^TestScaling/^watchers$/^close$"},
	},
	{
		Name: "watch-events-quadratic",
		What: "A stream matches every event against all its watchers that are due: deleting many watched keys costs watchers times events.",
		Edits: []mutant.Edit{
			{File: "storage/watch/class.go", Old: "if len(c.all) > fewClasses {", New: "if false {"},
			{File: "storage/watch/stream.go", Old: "max(1, int(h.step)/2)", New: "1 << 30"},
		},
		Test: &mutant.Test{Package: "internal/dev/scaling", Run: "^TestScaling/^watched_keys$/^key_watchers$"},
	},
	{
		Name: "keys-only-reads-values",
		What: "A keys-only range reads every value from the state file, although the index has all that the response needs.",
		Edits: []mutant.Edit{{
			File: "storage/mvcc/scan.go",
			Old:  "return values || f.newest == nil",
			New:  "return true",
		}},
		Test: &mutant.Test{Package: "internal/dev/scaling", Run: "^TestScaling/^value_size$/^keys_only$"},
	},
}
