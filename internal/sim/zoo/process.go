package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// processBugs break what stands between a member and the system it runs on.
var processBugs = []Bug{
	{
		Name: "log-reader-gone",
		What: "A member ends with the next line that it logs after the reader of its log has gone.",
		Edits: []mutant.Edit{{
			File: "cmd/quorumkv/serve.go",
			Old:  "	outliveReaders()\n",
			New:  "",
		}},
		Test: &mutant.Test{Package: "cmd/quorumkv", Run: "TestMemberOutlivesLogReader/gone"},
	},
	{
		Name: "log-that-nobody-reads",
		What: "Who logs waits for who reads the log: once a pipe is full, the member stands still.",
		Edits: []mutant.Edit{{
			File: "cmd/quorumkv/output.go",
			Old:  "	o.mu.Lock()\n	defer o.mu.Unlock()\n	if o.closed || ",
			New:  "	if true {\n		return o.to.Write(lines)\n	}\n	o.mu.Lock()\n	defer o.mu.Unlock()\n	if o.closed || ",
		}},
		Test: &mutant.Test{Package: "cmd/quorumkv", Run: "TestOutputDropsWhatNobodyReads"},
	},
}
