package backup

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// destination writes a run's chains in one format: plainDestination or archiveDestination.
type destination interface {
	// probe fails if a chain with a snapshot of that size could not be written now.
	probe(ctx context.Context, snapshotBytes int64) error
	// claim makes this run the writer of a cluster's backup, and returns the cluster's newest complete chain.
	claim(ctx context.Context, cluster uint64) (newest Head, ok bool, err error)
	// reopen prepares to continue a chain, and create prepares a new one whose first record follows at.
	reopen(h Head) (reopened, error)
	create(ctx context.Context, at source.Position, diverged bool) (chain.Chain, output, error)
	// retire deletes expired chains after a new one has become complete.
	retire(ctx context.Context, newest chain.Chain) (retired []string, err error)
	// isFatal reports whether an error of the destination ends the run.
	isFatal(error) bool
	// close ends the run, within stopLimit.
	close(ctx context.Context) error
	stopLimit() time.Duration
}

// reopened is an existing chain that a keeper tries to continue.
type reopened interface {
	// recorded returns what the chain's journal has.
	recorded() journalState
	// end finds where the chain continues. The error matches errUnfit if it cannot be continued.
	end(ctx context.Context) (chainEnd, error)
}

// chainEnd is the point at which a chain continues.
type chainEnd struct {
	last  source.Revision // the newest revision, which the source must have as well
	first int64           // the first revision, or one near it
	out   output
}

// output is one chain, as one keeper writes it.
type output interface {
	// start begins to write after a revision.
	start(last int64) error

	// saveBase saves the snapshot of a new chain, and baseAuth returns the users in it.
	saveBase(ctx context.Context, stream snapfile.Stream, o snapfile.Options) (revision int64, err error)
	baseAuth() (users chain.Auth, revision int64, err error)
	// tempFile returns the path of a temporary file that no other chain uses.
	tempFile(name string) string

	journalWriter
	// append writes a revision with the leases that it needs.
	append(ctx context.Context, records ...chain.Record) error
	// revisions returns the newest revision that was appended, and the newest that a mark may cover.
	revisions() (last, markable int64)
	// sync is called every second, and stores what is due.
	sync(ctx context.Context) error
	// mark records that the chain is complete up to a check.
	mark(ctx context.Context, c chain.Check) error
	// close stores what is left.
	close(ctx context.Context) error
	// discardUnfinished deletes a new chain if nothing can be restored from it.
	discardUnfinished(ctx context.Context) error
}

// journalWriter takes the records of a journal. It is safe for concurrent use.
type journalWriter interface {
	addCheck(chain.Check) error
	addLockout(at time.Time) error
	// addAuth saves users. snapshot is the revision of the chain's snapshot if the users are from that snapshot, and 0 otherwise.
	addAuth(at time.Time, a chain.Auth, snapshot int64) error
}
