package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// limitBugs are about what clients may take of a member, and about sizes that have to fit each other.
var limitBugs = []Bug{
	{
		Name: "clients-take-descriptors",
		What: "Nothing bounds the connections that others open: idle ones use up the open files, and the member gets none for its " +
			"log and keeps out operators and peers.",
		Edits: []mutant.Edit{{
			File: "server/port/share.go",
			Old:  "	own := min(ownDescriptors, descriptors/2)\n",
			New:  "	descriptors = 1 << 20\n	own := descriptors / 2\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestIdleConnectionsLeaveTheMemberItsDescriptors$"},
	},
	{
		Name: "clients-take-memory",
		What: "Nothing bounds the answers that are held for slow readers, or the large requests under way: enough of them end the process.",
		Edits: []mutant.Edit{{
			File: "server/internal/limits/budget.go",
			Old:  "	return b.used+r.bytes <= limit\n",
			New:  "	return true\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestSlowReadersLeaveTheMemberItsMemory$"},
	},
	{
		Name: "request-larger-than-message",
		What: "The largest request is as large as the largest message between members, without room for what it is wrapped in: the " +
			"leader can send it to nobody, and all later writes wait behind it.",
		Edits: []mutant.Edit{{
			File: "transport/peerpb/sizes.go",
			Old:  "	MaxMessage = MaxCommand + 2<<20\n",
			New:  "	MaxMessage = MaxCommand\n",
		}, {
			File: "transport/peerpb/sizes.go",
			Old:  "	MaxSharedCommand = 63<<20 - 64<<10\n",
			New:  "	MaxSharedCommand = MaxCommand\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestRequestsAtTheLimit$"},
	},
}
