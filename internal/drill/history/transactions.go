package history

// The kinds of [History.Transactions]. Their keys are outside [History.Prefix], so the store's history does not have them.
const (
	// Lock is the acquisition of etcd's mutex. Expected is the holder's fencing token: the create revision of its key.
	Lock Kind = "lock"
	// Fenced writes the token in Expected to the guarded key, if the holder's key still exists. Found is the token that it has replaced.
	Fenced Kind = "fenced"
	// Transfer moves an amount between two accounts, if neither has changed since an Audit.
	Transfer Kind = "transfer"
	// Audit reads all accounts in one request. Found has their balances, separated by spaces, and ModRevision is the revision of the latest transfer.
	Audit Kind = "audit"
)

// Transfers keep the sum of all balances at Accounts times OpeningBalance. With more than two accounts, a lost update changes the sum too.
const (
	Accounts       = 3
	OpeningBalance = 1000
)
