package zoo

import "github.com/quorumkv/quorumkv/internal/dev/mutant"

// gateBugs are about what a member asks before it serves a client. The simulator has no clients that log in, so each names its test.
var gateBugs = []Bug{
	{
		Name: "watch-from-a-key-on",
		What: "A watch from a key on passes for one of that key alone: it shows what lies behind (GHSA-xg4h-6gfc-h4m8).",
		Edits: []mutant.Edit{{
			File: "server/watchpermit.go",
			Old:  "func rangeOf(s *watch.Spec) auth.Range { return auth.Range{Key: []byte(s.Key), End: []byte(s.End)} }\n",
			New: "func rangeOf(s *watch.Spec) auth.Range {\n	if s.End == \"\\x00\" {\n		return auth.Range{Key: []byte(s.Key)}\n	}\n" +
				"	return auth.Range{Key: []byte(s.Key), End: []byte(s.End)}\n}\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestWatchNeedsItsWholeRange$"},
	},
	{
		Name: "watch-outlives-permission",
		What: "Whoever was allowed to watch gets all that comes later, although the permission was taken.",
		Edits: []mutant.Edit{{
			File: "server/watch.go",
			Old:  "		err = s.stillPermitted(ctx, work.Specs) // one that was created while its permission was taken is found here\n",
			New:  "",
		}, {
			File: "server/watchpermit.go",
			Old:  "		return errWithdrawn\n",
			New:  "		return nil\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestWatchEndsWithItsPermission$"},
	},
	{
		Name: "lease-tells-its-keys",
		What: "Every user is told the keys of a lease (CVE-2023-32082).",
		Edits: []mutant.Edit{{
			File: "server/lease.go",
			Old:  "err := l.permitKeys(ctx, v, id); err != nil {",
			New:  "false {",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestPermissions$"},
	},
	{
		Name: "method-without-a-rule",
		What: "Nobody has decided who may call a method, and so everybody may (GHSA-q8m4-xhhv-38mg).",
		Edits: []mutant.Edit{{
			File: "server/interceptors.go",
			Old:  "		return nil, errNoRule(info.FullMethod)\n",
			New:  "		rule.access = byAll\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestWithoutARuleNothingIsServed$"},
	},
	{
		Name: "nothing-needed-no-name",
		What: "A client without a name may do what takes no permission, such as to end a lease without keys (GHSA-q8m4-xhhv-38mg).",
		Edits: []mutant.Edit{{
			File: "server/permit.go",
			Old:  "	if who, err = a.identify(v, c); err != nil ||",
			New:  "	if who, err = a.identify(v, c); !n.Root && len(n.Read)+len(n.Write) == 0 {\n		return who, nil\n	} else if err != nil ||",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestEveryMethodAsksWhoCalls$"},
	},
	{
		Name: "gateway-calls-as-root",
		What: "What comes through the gateway has the name of the member itself (CVE-2018-16886).",
		Edits: []mutant.Edit{{
			File: "server/credentials.go",
			Old:  "		return credentials{token: lastOf(ctx, causeToken), name: lastOf(ctx, causeName)}\n",
			New:  "		return credentials{name: \"root\"}\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestNobodySpeaksForOthers$"},
	},
	{
		Name: "client-names-the-cause",
		What: "A client sends what the member adds to its calls to itself, and the gateway passes it on: it is whoever it says.",
		Edits: []mutant.Edit{{
			File: "server/credentials.go",
			Old:  "		return v[len(v)-1]\n",
			New:  "		return v[0]\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestNobodySpeaksForOthers$"},
	},
	{
		Name: "password-in-the-log",
		What: "The request for a new user goes to the log as it came, and the password with it (CVE-2021-28235).",
		Edits: []mutant.Edit{{
			File: "server/auth.go",
			Old:  "Options: r.GetOptions(), HashedPassword: r.GetHashedPassword()}",
			New:  "Options: r.GetOptions(), HashedPassword: r.GetHashedPassword(), Password: r.GetPassword()}",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestHashesAreMadeBeforeTheLog$"},
	},
	{
		Name: "hashed-while-applied",
		What: "Each member hashes a new password while it applies the command, and all writes wait for that (etcd #6530).",
		Edits: []mutant.Edit{{
			File: "server/auth.go",
			Old:  "		AuthUserChangePassword: &pb.AuthUserChangePasswordRequest{Name: r.GetName(), HashedPassword: hashed},\n",
			New:  "		AuthUserChangePassword: &pb.AuthUserChangePasswordRequest{Name: r.GetName(), Password: r.GetPassword()},\n",
		}, {
			File: "server/auth.go",
			Old:  "	hashed, err := s.hash(ctx, r.GetPassword(), r.GetHashedPassword())\n",
			New:  "	var err error\n",
		}, {
			File: "storage/apply/auth.go",
			Old:  "		return s.UserChangePassword(r.AuthUserChangePassword)\n",
			New: "		hash, err := bcrypt.GenerateFromPassword([]byte(r.AuthUserChangePassword.Password), bcrypt.MinCost)\n" +
				"		if err != nil {\n			return auth.Change{}, err\n		}\n" +
				"		r.AuthUserChangePassword.HashedPassword = base64.StdEncoding.EncodeToString(hash)\n" +
				"		return s.UserChangePassword(r.AuthUserChangePassword)\n",
		}, {
			File: "storage/apply/auth.go",
			Old:  "	\"encoding/binary\"\n	\"fmt\"\n",
			New:  "	\"encoding/base64\"\n	\"encoding/binary\"\n	\"fmt\"\n\n	\"golang.org/x/crypto/bcrypt\"\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestHashesAreMadeBeforeTheLog$"},
	},
	{
		Name: "key-of-the-token-unknown",
		What: "A member that has not applied the key of another one refuses its tokens (etcd #9629, #13134).",
		Edits: []mutant.Edit{{
			File: "server/permit.go",
			Old:  "	if err == nil || c == nil {",
			New:  "	if err == nil || c == nil || errors.Is(err, token.ErrUnknownKey) {",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestMemberThatLags$"},
	},
	{
		Name: "role-unknown",
		What: "A member that lags refuses what another one has already permitted.",
		Edits: []mutant.Edit{{
			File: "server/permit.go",
			Old:  "	if err == nil || c == nil {",
			New:  "	if err == nil || c == nil || err == rpctypes.ErrGRPCPermissionDenied {",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestMemberThatLags$"},
	},
	{
		Name: "disabled-unknown",
		What: "A member that has not applied `auth disable` yet refuses an anonymous request that began after it was acknowledged.",
		Edits: []mutant.Edit{{
			File: "server/permit.go",
			Old:  "unidentified && !a.leadership.await(ctx) {",
			New:  "unidentified {",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestLaggingMemberAfterAuthDisable$"},
	},
	{
		Name: "switched-on-unknown",
		What: "A member that does not know yet that authentication is on tells a user who has shown a token that there is no name.",
		Edits: []mutant.Edit{{
			File: "server/interceptors.go",
			Old:  "	if !late || ",
			New:  "	if late || !late || ",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestMemberThatLags$"},
	},
	{
		Name: "token-checked-while-off",
		What: "A client that still has an old token is refused while authentication is off (etcd #7722, #15550).",
		Edits: []mutant.Edit{{
			File: "server/permit.go",
			Old:  "	if rule.access == byAll || v != nil && !v.Auth.Enabled ||",
			New:  "	if rule.access == byAll || v != nil && !v.Auth.Enabled && !credentialsOf(ctx).any() ||",
		}, {
			File: "server/permit.go",
			Old:  "	case !v.Auth.Enabled:\n		return who, nil\n	case c == nil:\n",
			New:  "	case !v.Auth.Enabled && c == nil:\n		return who, nil\n	case c == nil:\n",
		}},
		Test: &mutant.Test{Package: "server", Run: "^TestTokensWhileOff$"},
	},
}
