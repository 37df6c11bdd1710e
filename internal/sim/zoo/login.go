package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// loginBugs are about who a client is. The simulator has neither passwords nor tokens, so each names its test.
var loginBugs = []Bug{
	{
		Name: "password-changed-during-the-check",
		What: "The newest state is not asked again after bcrypt has run: whoever logs in with the old password at that time gets in.",
		Edits: []mutant.Edit{{
			File: "server/login/login.go",
			Old:  "		case credentials(now.User(name)) != credentials(u): ",
			New:  "		case credentials(u) != credentials(u): ",
		}},
		Test: &mutant.Test{Package: "server/login", Run: "^TestChangedDuringTheCheck$"},
	},
	{
		Name: "password-changed-while-remembered",
		What: "A password that is remembered counts for five minutes, whoever has the name meanwhile.",
		Edits: []mutant.Edit{{
			File: "server/login/proofs.go",
			Old:  "PutUint64(numbers[:], of.credentials)",
			New:  "PutUint64(numbers[:], min(of.credentials, 1))",
		}},
		Test: &mutant.Test{Package: "server/login", Run: "^TestRemembered$"},
	},
	{
		Name: "empty-password",
		What: "A user whom etcd has stored with an empty password logs in with it.",
		Edits: []mutant.Edit{{
			File: "server/login/login.go",
			Old:  " && !empty(password)",
			New:  "",
		}},
		Test: &mutant.Test{Package: "server/login", Run: "^TestCheck$"},
	},
	{
		Name: "token-before-its-key",
		What: "A member that has not applied the key of another one calls its tokens wrong, instead of looking again.",
		Edits: []mutant.Edit{{
			File: "server/token/simple.go",
			Old:  "	err := ErrUnknownKey\n",
			New:  "	err := errSignature\n",
		}},
		Test: &mutant.Test{Package: "server/token", Run: "^TestKeyOnItsWay$"},
	},
}
