package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"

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
	// patience is how long the source may take for a short answer.
	patience = 15 * time.Second
	// goodbye is how long a keeper that is told to end may take for what it has not written yet.
	goodbye = 5 * time.Second
)

// Source is one member of the cluster that is backed up, see package source.
type Source interface {
	Newest(context.Context) (source.Position, error)
	AuthVersion(context.Context) (chain.AuthVersion, error)
	Follow(ctx context.Context, from int64, previous bool) (source.Next, error)
	Snapshot(context.Context) (snapfile.Stream, error)
	LeaseTTL(ctx context.Context, id int64) (int64, error)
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
	Interval   time.Duration // between uploads; 0 for MaxInterval
	TempDir    string        // for clear-text snapshots; "" for the system's

	Stats *Stats // may be nil

	// Connect finds a member that answers. One that is damaged is for when there is no other.
	Connect func(ctx context.Context, damaged func(member string) bool) (Member, error)
	// Begins is told that a snapshot of a cluster begins to arrive. Report is told what has happened; Trouble what is in the way, once
	// for each reason, while the run tries again. Both may be called at the same time.
	Begins  func(cluster uint64, chain string)
	Report  func(format string, args ...any)
	Trouble func(error)
	// Progress is called while the snapshot of a chain is stored. It may be nil.
	Progress func(chain string, stored, total int64)
	// Warn is told what the backup lacks while it continues. It defaults to Report.
	Warn func(format string, args ...any)

	now      func() time.Time // the clock on the wall; tests set it, as people do
	chainAge time.Duration    // after which a new chain begins
}

// hopeless is an error that no further attempt will mend.
type hopeless struct{ error }

func (h hopeless) Unwrap() error { return h.error }

// Hopeless marks an error of Connect that ends the run.
func Hopeless(err error) error { return hopeless{err} }

func isHopeless(err error) bool {
	var marked hopeless
	switch source.Code(err) {
	case codes.Unimplemented, codes.PermissionDenied, codes.Unauthenticated, codes.InvalidArgument:
		return true
	}
	return errors.As(err, &marked)
}

// run is the state of Run.
type run struct {
	Config
	dest         destination
	failures     int                  // since a chain was last complete
	trouble      string               // the newest that was reported
	writes       atomic.Bool          // whether it has begun to write
	noAuthStatus sync.Once            // warns of a source that does not report changes of users
	room         atomic.Pointer[room] // that the newest snapshot needs; nil until one has begun
	damaged      map[string]time.Time // members, and when their snapshot could not be restored
}

// room is what a snapshot takes on the disk.
type room struct {
	bytes int64
	at    time.Time // when the server has said so
}

// wait is how long no snapshot is to be asked of a member.
func (r *run) wait(member string) time.Duration {
	if at, damaged := r.damaged[member]; damaged {
		return max(0, beginAgain-time.Since(at))
	}
	return 0
}

// errLost says that an end was not clean.
var errLost = errors.New("the backup destination does not respond: the latest revisions may be missing")

// Run writes a backup until ctx ends, for which it returns nil, or until it can never go on.
func Run(ctx context.Context, c Config) error {
	if c.now == nil {
		c.now = time.Now
	}
	if c.Warn == nil {
		c.Warn = c.Report
	}
	if c.Progress == nil {
		c.Progress = func(string, int64, int64) {}
	}
	if c.chainAge == 0 {
		c.chainAge = chainAge
	}
	c.Interval, c.Stats = cmp.Or(c.Interval, MaxInterval), cmp.Or(c.Stats, new(Stats))
	r := &run{Config: c, damaged: map[string]time.Time{}}
	watched, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.To.Dir != "" {
		go r.watch(watched)
	}
	if c.To.Dir != "" && len(c.Recipients.Names) == 0 {
		r.dest = newPlainDestination(&r.Config)
	} else {
		temp, err := scratch.New(c.TempDir)
		if err != nil {
			return err
		}
		defer temp.Remove()
		r.dest = &archiveDestination{Config: &r.Config, tempDir: temp.Path, spare: spare{Config: &r.Config}}
	}
	done := make(chan error, 1) // nobody may wait for it any more
	go func() {
		err := r.loop(ctx)
		done <- cmp.Or(err, r.dest.close(ctx))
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
	case <-time.After(r.dest.stopLimit()):
		return errLost
	}
}

// checkInterval is how often the run looks whether the folder answers, and how long it may take.
const checkInterval = 30 * time.Second

// watch says when the folder does not answer. Whatever works in it waits then, and cannot say so.
func (r *run) watch(ctx context.Context) {
	for {
		answer := make(chan struct{})
		go func() {
			defer close(answer)
			_ = folder{r.To.Dir}.touch() // who needs the folder tells what is wrong
		}()
		select {
		case <-answer:
		case <-ctx.Done():
			return
		case <-time.After(checkInterval):
			r.noAnswer()
			select {
			case <-answer:
			case <-ctx.Done():
				return
			}
		}
		select {
		case <-time.After(checkInterval):
		case <-ctx.Done():
			return
		}
	}
}

func (r *run) noAnswer() {
	r.Trouble(fmt.Errorf("%s does not respond: check its disk or network share", r.To.Dir))
}

func (r *run) loop(ctx context.Context) error {
	if r.To.Dir != "" {
		late := time.AfterFunc(checkInterval, r.noAnswer) // there may be nothing yet that watch could ask
		err := folder{r.To.Dir}.open()
		if late.Stop(); err != nil {
			return err
		}
	}
	for {
		err := r.once(ctx)
		switch {
		case ctx.Err() != nil:
			return r.unclean(err)
		case isHopeless(err), r.dest.isFatal(err):
			return err
		case errors.Is(err, ErrTakenOver):
			r.Report("%v", err)
			continue // as a spare
		}
		r.Stats.Failures.Add(1)
		pause := time.Second // the next member may do, and nobody need know
		if r.failures++; r.failures > 1 {
			pause = retryInterval
		}
		if r.failures > 1 || source.IsDamage(err) {
			r.report(err)
		}
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return nil
		}
	}
}

// unclean returns what a run that was told to end could not write.
func (r *run) unclean(err error) error {
	var file *fs.PathError
	if errors.As(err, &file) {
		return err
	}
	return nil
}

func (r *run) report(err error) {
	if cause := causeOf(err); cause != r.trouble {
		r.trouble = cause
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
	if r.failures > 1 {
		if err := r.dest.probe(ctx, 0); err != nil {
			return err
		}
	}
	m, err := r.Connect(ctx, func(member string) bool { return r.wait(member) > 0 })
	if err != nil {
		return err
	}
	defer m.Close()
	s := session{run: r, member: m.Name, src: patient{m.Source}, events: make(chan event, 16)}
	err = s.follow(ctx)
	s.leave(s.current)
	s.leave(s.next)
	return err
}

// patient bounds the time for short answers.
type patient struct{ Source }

func (p patient) Newest(ctx context.Context) (source.Position, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return p.Source.Newest(ctx)
}

func (p patient) AuthVersion(ctx context.Context) (chain.AuthVersion, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return p.Source.AuthVersion(ctx)
}

func (p patient) LeaseTTL(ctx context.Context, id int64) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return p.Source.LeaseTTL(ctx, id)
}
