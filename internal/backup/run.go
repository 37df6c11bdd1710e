package backup

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/scratch"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// chainAge and chainRevisions end a chain: a restore has to repeat all of it.
	chainAge       = 24 * time.Hour
	chainRevisions = 10_000_000
	// retryInterval is the time between two attempts to go on.
	retryInterval = 10 * time.Second
	// CallTimeout bounds a unary call to the source.
	CallTimeout = 15 * time.Second
	// goodbye is how long a run that is stopped may take for what it has not written to a plain chain yet.
	goodbye = 5 * time.Second
	// uploadLimit bounds each step of the uploads that follow the end of a keeper.
	uploadLimit = 5 * time.Second
)

// ErrTakenOver means that another run writes to the same backup.
var ErrTakenOver = archive.ErrTakenOver

// Source is one member of the cluster that is backed up, see package source. Its unary calls must end within CallTimeout.
type Source interface {
	Newest(context.Context) (source.Position, error)
	AuthVersion(context.Context) (chain.AuthVersion, error)
	Follow(ctx context.Context, from int64, previous bool) (source.Next, error)
	Snapshot(context.Context) (snapfile.Stream, error)
	HashKV(ctx context.Context, revision int64) (uint32, error)
	LeaseTTL(ctx context.Context, id int64) (int64, error)
	Leases(context.Context) ([]int64, error)
}

// Member is a source that a run follows.
type Member struct {
	Source
	Name  string
	Close func() // called when it is not needed any more
}

// Config of a run.
type Config struct {
	To   Repository
	Keep time.Duration // a chain that ended longer ago may be deleted

	// These apply to archived chains, which a run writes to a bucket or if it has recipients.
	Recipients encryption.Recipients
	HistoryKey archive.HistoryKey // without one, only this run can continue its encrypted chains
	Interval   time.Duration      // between uploads; 0 for MaxInterval
	TempDir    string             // for clear-text snapshots; "" for the system's

	Stats *Stats // may be nil

	// Connect finds a member that answers. It returns a member to avoid only if there is no other.
	Connect func(ctx context.Context, avoid func(member string) bool) (Member, error)
	// Report is told what has happened, and Trouble what is in the way, once for each reason. Both may be called at the same time.
	Report  func(format string, args ...any)
	Trouble func(error)
	// Progress is called while the snapshot of a chain is stored.
	Progress func(c chain.Chain, stored, total int64)
	// Warn is told what the backup lacks while it continues.
	Warn func(format string, args ...any)

	now      func() time.Time // the clock on the wall; tests set it, as people do
	chainAge time.Duration    // after which a new chain begins
}

// Hopeless is an error that ends the run.
type Hopeless struct{ Err error }

func (h Hopeless) Error() string { return h.Err.Error() }
func (h Hopeless) Unwrap() error { return h.Err }

func isHopeless(err error) bool {
	switch source.Code(err) {
	case codes.Unimplemented, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument:
		return true
	}
	return errors.As(err, new(Hopeless))
}

// run is the state of Run.
type run struct {
	Config
	dest archive.Destination

	// Only the session uses these, or the loop between two sessions. The keeper that begins a chain sets pending.
	current      *output              // the newest complete chain; nil until one is claimed
	pending      *output              // a new chain, until it is complete
	failures     int                  // since a chain was last complete
	damaged      map[string]time.Time // members whose snapshot could not be restored, and when to ask them again
	stalled      map[string]time.Time // members whose watch or snapshot has stalled, and until when others are preferred
	displaced    bool                 // another run has taken over from this one
	nextSnapshot time.Time            // the end of the pause after a failed one
	idle         time.Time            // of the manifest that was last found to have no writer

	reclaimer    reclaimer
	own          sync.Map     // names of the chains that this run has begun
	trouble      atomic.Value // the cause of the newest that was reported
	writes       atomic.Bool  // whether it has begun to write
	worked       atomic.Bool  // whether it has made a mark
	stalls       atomic.Int64 // since the last mark
	noAuthStatus sync.Once    // warns of a source that does not report changes of users
}

// errLost says that an end was not clean.
var errLost = errors.New("the backup destination does not respond: the latest revisions may be missing")

// Run writes a backup until ctx ends, for which it returns nil, or until it can never go on.
func Run(ctx context.Context, c Config) error {
	if c.now == nil {
		c.now = time.Now
	}
	c.Interval, c.Stats, c.chainAge = cmp.Or(c.Interval, MaxInterval), cmp.Or(c.Stats, new(Stats)), cmp.Or(c.chainAge, chainAge)
	if len(c.HistoryKey) == 0 {
		c.HistoryKey = []byte(rand.Text())
	}
	r := &run{Config: c, damaged: map[string]time.Time{}, stalled: map[string]time.Time{}}
	r.dest = archive.Destination{Store: c.To.Store, Recipients: c.Recipients, Key: c.HistoryKey}
	stopLimit := finishLimit + 3*uploadLimit
	if c.To.Dir != "" && len(c.Recipients.Names) == 0 {
		r.dest.Plain, r.Interval, stopLimit = true, MinInterval, goodbye
	} else {
		temp, err := scratch.New(c.TempDir)
		if err != nil {
			return err
		}
		defer temp.Remove()
		r.dest.TempDir = temp.Path
	}
	done := make(chan error, 1) // nobody may wait for it any more
	go func() {
		ctx, cancel := context.WithCancel(ctx)
		err := r.loop(ctx)
		cancel()
		done <- cmp.Or(err, r.close(ctx))
	}()
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
	}
	if !r.writes.Load() {
		return nil
	}
	select { // a folder on a share that hangs must not keep the process
	case err := <-done:
		return err
	case <-time.After(stopLimit):
		return errLost
	}
}

func (r *run) loop(ctx context.Context) error {
	if r.To.Dir != "" {
		go r.watchFolder(ctx)
		// No parent is created: a disk that is not mounted should not go unnoticed.
		if err := os.Mkdir(r.To.Dir, 0o700); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
		if err := probe(r.To.Dir); err != nil && !objstore.IsFull(err) { // retention may free space
			return err
		}
	}
	for {
		err := r.once(ctx)
		switch {
		case ctx.Err() != nil:
			return nil
		case err == nil:
			continue
		case isHopeless(err), r.isFatal(err):
			return err
		case errors.Is(err, ErrTakenOver):
			r.discard(ctx)
			r.Stats.FailedSnapshots.Store(0)
			r.setCurrent(nil)
			r.displaced = true
			r.Report("%v", err)
			continue // as a spare
		}
		r.Stats.Failures.Add(1)
		pause := time.Second // the next member may do, and nobody need know
		if r.failures++; r.failures > 1 {
			pause = retryInterval
		}
		if _, snapshot := errors.AsType[*SnapshotError](err); snapshot || errors.Is(err, ErrStalled) || r.failures > 1 {
			r.report(err)
		}
		if sleep(ctx, pause) != nil {
			return nil
		}
	}
}

// isFatal ends a run that has never worked because of its configuration. Later, the same errors may pass: credentials are rotated,
// and policies are corrected.
func (r *run) isFatal(err error) bool {
	misconfigured := errors.Is(err, objstore.ErrDenied) || errors.Is(err, objstore.ErrCredentials) || errors.Is(err, objstore.ErrNoBucket)
	return misconfigured && !r.worked.Load()
}

// isWriting reports whether the current chain may have something left to store.
func (r *run) isWriting() bool {
	return r.current != nil && r.current.written && r.current.broken == nil
}

// flush stores what the keeper of the current chain could not. The buffer may be the only copy of a lost cluster's last revisions.
func (r *run) flush(ctx context.Context) {
	if r.isWriting() {
		if err := r.current.Flush(ctx); err != nil && ctx.Err() == nil {
			r.report(err)
		}
	}
}

// close stores what is left, and tells a spare to take over.
func (r *run) close(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), uploadLimit)
	defer cancel()
	_ = r.salvage(ctx) // the run ends without the new chain
	if r.discard(ctx); r.isWriting() {
		err = r.current.Publish(ctx, r.now(), r.current.Manifest().Check(), true)
	}
	if r.setCurrent(nil); err == nil || errors.Is(err, ErrTakenOver) {
		return nil
	}
	r.Warn("the last write to the destination failed, so the latest revisions may be missing")
	return err
}

// report tells of trouble once for each cause.
func (r *run) report(err error) {
	if cause := causeOf(err); r.trouble.Swap(cause) != cause {
		r.Trouble(err)
	}
}

// causeOf returns the text of an error without the name of a file or object, which differs between attempts.
func causeOf(err error) string {
	if object, ok := errors.AsType[*objstore.Error](err); ok {
		return object.Err.Error()
	}
	if file, ok := errors.AsType[*fs.PathError](err); ok {
		return file.Err.Error()
	}
	return err.Error()
}

// once finds a member and follows it until something fails.
func (r *run) once(ctx context.Context) error {
	if err := r.salvage(ctx); err != nil {
		return err
	}
	if r.failures > 1 {
		r.flush(ctx)
	}
	m, err := r.Connect(ctx, r.avoids)
	if err != nil {
		return err
	}
	defer m.Close()
	s := session{run: r, member: m.Name, src: m.Source, events: make(chan event, 16)}
	err = s.follow(ctx)
	s.leave(s.active)
	s.leave(s.next)
	if errors.Is(err, ErrStalled) {
		r.stalls.Add(1)
		r.stalled[m.Name] = time.Now().Add(beginAgain)
	}
	return err
}

func (r *run) avoids(member string) bool {
	return time.Now().Before(r.damaged[member]) || time.Now().Before(r.stalled[member])
}
