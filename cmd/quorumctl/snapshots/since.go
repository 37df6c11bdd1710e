package snapshots

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// exitChanged is the exit code of `snapshot since` when there are changes. Every error has datadir.ExitNotDone.
const exitChanged = 1

const sinceHelp = `List the changes on a running QuorumKV or etcd server since a snapshot was saved.

Use it to confirm that a snapshot contains every write, for example before you shut down the old cluster in a
migration. Keys that were deleted because their lease ended are counted separately and not listed, since that
happens without any client. Changes to users, roles and the authentication setting count as one change; etcd 3.4
does not report them, and some servers report them only to users with the root role.

The exit code is 0 if nothing else has changed, and 1 if something has. It is 2 if the result is unknown: the server
does not respond, has compacted the revisions since the snapshot, or has a different history than the file.`

func newSince(run *program.Run) *cobra.Command {
	var limit int
	cmd := &cobra.Command{
		Use:   "since <file>",
		Short: "List the changes on a server since a snapshot was saved",
		Long:  sinceHelp,
		Example: `  quorumctl snapshot since backup.db
  quorumctl snapshot since backup.db -w json --limit 0`,
	}
	cmd.Flags().IntVar(&limit, "limit", 20, "maximum number of changes to list (0: no limit)")
	flags := location.ReadFlags(cmd, "TMPDIR")
	cmd.RunE = datadir.Command(func(cmd *cobra.Command, args []string) (err error) {
		if len(args) != 1 {
			return exit.Errorf(datadir.ExitNotDone, "snapshot since expects one argument").
				Hint("specify a snapshot file, for example: quorumctl snapshot since backup.db")
		}
		printer, set, err := connection.Prepare(run, cmd, output.NewReport)
		if err != nil {
			return err
		}
		fetch, err := newFetcher(run, flags, "")
		if err != nil {
			return err
		}
		defer fetch.close(&err)
		in, err := fetch.snapshot(args[0])
		if err != nil {
			return err
		}
		stop := run.UntilSignalOrHangup()
		defer stop.Release()
		found := changes{File: args[0], input: in, limit: limit, Listed: []change{}}
		if err := found.find(stop.Ctx, run, set); err != nil {
			if stop.Ctx.Err() != nil {
				return exit.Errorf(datadir.ExitNotDone, "interrupted")
			}
			return err
		}
		if err := printer.Print(found, found.write); err != nil {
			return err
		}
		if found.authDenied {
			run.Warnf("users and roles were not compared: the server reports changes to them only to a user with the root role")
		}
		if found.Changes > 0 {
			return &exit.Error{Code: exitChanged}
		}
		return nil
	})
	return cmd
}

// changes are what a server has changed since a snapshot.
type changes struct {
	File     string   `json:"file"`
	Revision int64    `json:"revision"`        // of the snapshot
	Newest   int64    `json:"server_revision"` // what came later is not looked at
	Changes  int64    `json:"changes"`
	Expired  int64    `json:"expired"` // keys that went with their lease, which are not among Changes
	Listed   []change `json:"listed"`
	// AuthChanged says that users, roles or the authentication setting differ from the snapshot's. That counts once among Changes.
	AuthChanged bool `json:"auth_changed,omitempty"`
	// AuthUnknown says that the server does not report such changes, or not to this user.
	AuthUnknown bool `json:"auth_unknown,omitempty"`

	auth       chain.AuthVersion // of the snapshot
	authDenied bool
	input      input
	limit      int
}

type change struct {
	Revision int64  `json:"revision"`
	Type     string `json:"type"` // PUT or DELETE
	Key      []byte `json:"key"`
}

func (c *changes) find(ctx context.Context, run *program.Run, set connection.Settings) error {
	newest, err := c.readFile(ctx, run)
	if err != nil {
		return err
	}
	m, failed := set.Choose(ctx)
	if failed != nil {
		return failed
	}
	session, failed := set.Open([]string{m.Endpoint})
	if failed != nil {
		return failed
	}
	defer session.Close()
	s := server{Source: source.New(session.ActiveConnection()), patience: set.CommandTimeout, gone: map[int64]bool{}}
	if err = c.compare(ctx, s, newest); err == nil {
		err = c.compareAuth(ctx, s)
	}
	if err != nil {
		var explained *exit.Error
		switch {
		case errors.As(err, &explained):
			return explained
		case errors.Is(err, source.ErrCompacted):
			return exit.Errorf(datadir.ExitNotDone, "%s: %w", m.Endpoint, err).
				Hint("save a new snapshot, and run this command again before the next compaction")
		}
		return session.Explain(err)
	}
	return nil
}

// readFile returns the newest changes in the snapshot.
func (c *changes) readFile(ctx context.Context, run *program.Run) (newest []*mvccpb.Event, err error) {
	late := run.WarnWhenLate("still waiting for disk I/O on %s", c.File)
	defer late.Stop()
	file, err := openFile(ctx, run, late, c.input, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, exit.Errorf(datadir.ExitNotDone, "%w", err).Hint("create it with `quorumctl snapshot save %s`", c.File)
	}
	if err != nil {
		return nil, err
	}
	c.Revision, newest, err = file.Newest()
	if err == nil {
		var users chain.Auth
		users, err = file.Auth()
		c.auth = users.AuthVersion
	}
	if err = errors.Join(err, file.Close()); err != nil {
		return nil, explain(c.input, err)
	}
	return newest, nil
}

// compare goes through the server's history from the snapshot's newest revision on.
func (c *changes) compare(ctx context.Context, s server, newest []*mvccpb.Event) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	at, err := s.newest(ctx)
	if err != nil {
		return err
	}
	if c.Newest = at; at < c.Revision {
		return otherHistory("the server is at revision %d, but %s is already at revision %d", at, c.File, c.Revision)
	}
	first := c.Revision
	if len(newest) == 0 { // nothing to recognise it by: the store was empty, or had just been restored
		first++
	}
	if first > at {
		return nil
	}
	next, err := s.follow(ctx, first)
	if err != nil {
		return err
	}
	if len(newest) > 0 {
		r, err := next()
		switch {
		case err != nil:
			return err
		case r.Number != c.Revision, !slices.EqualFunc(r.Events, newest, sameChange):
			return otherHistory("revision %d differs between the server and %s", c.Revision, c.File)
		}
	}
	for done := c.Revision; done < at; {
		r, err := next()
		if err != nil {
			return err
		}
		if done = r.Number; done > at {
			break
		}
		if err := c.count(ctx, s, r); err != nil {
			return err
		}
	}
	return nil
}

// compareAuth compares the version of users and roles, which have no revisions that a watch would report.
func (c *changes) compareAuth(ctx context.Context, s server) error {
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	version, err := s.AuthVersion(ctx)
	switch {
	case source.IsDenied(err):
		c.AuthUnknown, c.authDenied = true, true
	case err != nil:
		return err
	case version.Revision == 0:
		c.AuthUnknown = true
	case version.Compare(c.auth) < 0:
		return otherHistory("the server has older users and roles than %s", c.File)
	case version != c.auth:
		c.AuthChanged = true
		c.Changes++
	}
	return nil
}

func otherHistory(format string, args ...any) *exit.Error {
	return exit.Errorf(datadir.ExitNotDone, format, args...).
		Hint("the server belongs to another cluster, or was restored from an older state; check --endpoints")
}

// sameChange compares what a file and a watch tell of a change. A watch adds what was there before.
func sameChange(a, b *mvccpb.Event) bool {
	return a.GetType() == b.GetType() && proto.Equal(a.GetKv(), b.GetKv())
}

func (c *changes) count(ctx context.Context, s server, r source.Revision) error {
	for _, e := range r.Events {
		if e.GetType() == mvccpb.Event_DELETE && e.GetPrevKv().GetLease() != 0 {
			gone, err := s.isGone(ctx, e.GetPrevKv().GetLease())
			if err != nil {
				return err
			}
			if gone {
				c.Expired++
				continue
			}
		}
		c.Changes++
		if c.limit == 0 || len(c.Listed) < c.limit {
			c.Listed = append(c.Listed, change{r.Number, e.GetType().String(), e.GetKv().GetKey()})
		}
	}
	return nil
}

func (c *changes) write(w io.Writer) {
	for _, l := range c.Listed {
		fmt.Fprintf(w, "revision %d: %s %q\n", l.Revision, l.Type, l.Key)
	}
	more := c.Changes - int64(len(c.Listed))
	if c.AuthChanged {
		more--
		fmt.Fprintln(w, "users, roles or the authentication setting have changed")
	}
	if more > 0 {
		fmt.Fprintf(w, "... and %d more; --limit 0 lists all\n", more)
	}
	if c.Changes == 0 {
		fmt.Fprintf(w, "Nothing was written since revision %d, the newest in %s.\n", c.Revision, c.File)
	} else {
		fmt.Fprintf(w, "%s since revision %d, the newest in %s.\n", datadir.Counted(c.Changes, "change"), c.Revision, c.File)
	}
	if c.Expired > 0 {
		fmt.Fprintf(w, "%s went with a lease that has ended.\n", datadir.Counted(c.Expired, "key"))
	}
	if c.AuthUnknown && !c.authDenied {
		fmt.Fprintln(w, "Users and roles were not compared: this server does not report changes to them (etcd 3.4).")
	}
}

// server answers each question within the time that --command-timeout gives.
type server struct {
	*source.Source
	patience time.Duration
	gone     map[int64]bool // by lease
}

func (s server) newest(ctx context.Context) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	at, err := s.Newest(ctx)
	return at.Revision, err
}

func (s server) isGone(ctx context.Context, lease int64) (bool, error) {
	if gone, known := s.gone[lease]; known {
		return gone, nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.patience)
	defer cancel()
	ttl, err := s.LeaseTTL(ctx, lease)
	if err == nil {
		s.gone[lease] = ttl == 0
	}
	return ttl == 0, err
}

// follow returns a function that gives one revision after the other.
func (s server) follow(ctx context.Context, first int64) (next source.Next, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	late := time.AfterFunc(s.patience, func() { cancel(context.DeadlineExceeded) })
	why := func(err error) error {
		if err != nil && errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
			return context.DeadlineExceeded
		}
		return err
	}
	defer late.Stop()
	following, err := s.Follow(ctx, first, true)
	if err != nil {
		return nil, why(err)
	}
	return func() (source.Revision, error) {
		late.Reset(s.patience)
		defer late.Stop()
		r, err := following()
		return r, why(err)
	}, nil
}
