package apply

import (
	"errors"

	"github.com/quorumkv/quorumkv/storage/auth"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Errors of a command. They are outcomes like any other: every replica comes to the same one, and the history hash
// covers it.
var (
	// ErrDuplicate answers a command whose id is in the dedupe window or too old for it. It was executed before, or an
	// answer to it is no longer expected; its outcome is not known here.
	ErrDuplicate = errors.New("duplicate command")
	// ErrUnknownCommand answers a request that this version has no code for.
	ErrUnknownCommand = errors.New("unknown command")
	// ErrMalformedRequest answers a request that is not an encoded InternalRaftRequest.
	ErrMalformedRequest = errors.New("malformed request")
	// ErrLeaseNotFound answers a put with a lease that does not exist, and the revocation of one.
	ErrLeaseNotFound = errors.New("requested lease not found")
	// ErrLeaseExists answers a grant with an id that is in use.
	ErrLeaseExists = errors.New("lease already exists")
	// ErrStaleTerm answers a command that was meant for an entry of another term.
	ErrStaleTerm = errors.New("command of another term")
	// ErrKeyNotFound answers a put with ignore_value or ignore_lease of a key that does not exist.
	ErrKeyNotFound = errors.New("key not found")
	// ErrMemberNotFound answers whatever concerns a member that the cluster does not have.
	ErrMemberNotFound = errors.New("member not found")
	// ErrNotMember answers a command that no member proposed. There is no dedupe window to recognise its duplicates.
	ErrNotMember = errors.New("command from a process that is not a member")
	// ErrClaimed answers the claim of a member for which another data directory speaks.
	ErrClaimed = errors.New("member has another data directory")
	// ErrMemberIDExists speaks against adding a member with an id that is in use, or ever was.
	ErrMemberIDExists = errors.New("member id already exists")
	// ErrPeerURLExists speaks against giving a member a URL of another one.
	ErrPeerURLExists = errors.New("peer URL already exists")
	// ErrNotLearner speaks against promoting a voter, ErrNotVoter against demoting a learner.
	ErrNotLearner = errors.New("member is not a learner")
	ErrNotVoter   = errors.New("member is not a voter")
	// ErrLastVoter speaks against removing or demoting the only voter.
	ErrLastVoter = errors.New("member is the only voter")
	// ErrUnsettled speaks against a change that comes before the one before it is settled.
	ErrUnsettled = errors.New("another membership change is in progress")
	// ErrNoName answers a client without a name while authentication is on, whatever was known when the command was proposed.
	ErrNoName = errors.New("user name is missing, and authentication is enabled")
	// ErrOldProof answers a user who has another password, or is another user of that name, since the proof in the command's header, or
	// if authentication was off since.
	ErrOldProof = errors.New("user has to log in again")
	// ErrPermissionDenied answers a user who may not do that.
	ErrPermissionDenied = errors.New("permission denied")
)

// Errors that stop the machine.
var (
	// ErrConfChange means that a membership entry was committed at level 0, or one that this software never proposes.
	ErrConfChange = errors.New("membership entry")
	// ErrOutOfOrder means that an entry does not follow the last one applied.
	ErrOutOfOrder = errors.New("entry out of order")
	// ErrClusterMismatch means that the state belongs to another cluster.
	ErrClusterMismatch = errors.New("state of another cluster")
	// ErrLevel means that a later version of the software has raised the level of the state beyond [MaxLevel].
	ErrLevel = errors.New("unsupported data format level")
)

// ErrNotReadOnly is returned by [Txn] for a transaction that may write.
var ErrNotReadOnly = errors.New("transaction is not read-only")

// outcomes numbers the errors that a command may have. The numbers go into the history hash: never change one.
var outcomes = [...]struct {
	code uint8
	err  error
}{
	{1, ErrDuplicate},
	{2, ErrUnknownCommand},
	{3, ErrMalformedRequest},
	{4, ErrLeaseNotFound},
	{5, ErrKeyNotFound},
	{6, ErrMemberNotFound},
	{7, ErrNotMember},
	{8, mvcc.ErrCompacted},
	{9, mvcc.ErrFutureRevision},
	{10, ErrLeaseExists},
	{11, ErrStaleTerm},
	{12, ErrClaimed},
	{13, ErrMemberIDExists},
	{14, ErrPeerURLExists},
	{15, ErrNotLearner},
	{16, ErrNotVoter},
	{17, ErrLastVoter},
	{18, ErrUnsettled},
	{19, ErrNoName},
	{20, ErrOldProof},
	{21, ErrPermissionDenied},
	{22, auth.ErrRootUserNotExist},
	{23, auth.ErrRootRoleNotExist},
	{24, auth.ErrUserEmpty},
	{25, auth.ErrUserAlreadyExist},
	{26, auth.ErrUserNotFound},
	{27, auth.ErrRoleNotGranted},
	{28, auth.ErrRoleEmpty},
	{29, auth.ErrRoleAlreadyExist},
	{30, auth.ErrRoleNotFound},
	{31, auth.ErrPermissionNotGiven},
	{32, auth.ErrPermissionNotGranted},
	{33, auth.ErrInvalidAuthMgmt},
}

// outcomeOf returns the number of a command's error, 0 for none. ok is false for an error that no replica but this one
// would have: it stops the machine. Only the bare sentinel is an outcome: whatever wraps one says that it came up where
// it cannot, half way through a change.
func outcomeOf(err error) (code uint8, ok bool) {
	if err == nil {
		return 0, true
	}
	for i := range outcomes {
		if err == outcomes[i].err {
			return outcomes[i].code, true
		}
	}
	return 0, false
}
