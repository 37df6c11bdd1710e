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
	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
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
does not respond, denies the comparison of users, has compacted the revisions since the snapshot, or has a different
history than the file.`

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
		found := changes{File: in.name, input: in, limit: limit, gone: map[int64]bool{}, Listed: []change{}}
		if err := found.find(stop.Ctx, run, set); err != nil {
			if stop.Ctx.Err() != nil {
				return exit.Errorf(datadir.ExitNotDone, "interrupted")
			}
			return err
		}
		if err := printer.Print(found, found.write); err != nil {
			return err
		}
		switch {
		case found.Changes > 0:
			return &exit.Error{Code: exitChanged}
		case found.authDenied:
			return exit.Errorf(datadir.ExitNotDone, "users and roles were not compared: the server reports changes to them only to a user "+
				"with the root role").Hint("log in as such a user with --user or --cert")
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
	source     *source.Source
	gone       map[int64]bool // by lease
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
	c.source = source.New(source.Bounded{ClientConn: session.ActiveConnection(), Limit: set.CommandTimeout})
	if err = c.compare(ctx, newest, set.CommandTimeout); err == nil {
		err = c.compareAuth(ctx)
	}
	switch {
	case err == nil, errors.As(err, new(*exit.Error)):
		return err
	case errors.Is(err, source.ErrCompacted):
		return exit.Errorf(datadir.ExitNotDone, "%s: %w", m.Endpoint, err).
			Hint("save a new snapshot, and run this command again before the next compaction")
	}
	return session.Explain(err)
}

// readFile returns the newest changes in the snapshot.
func (c *changes) readFile(ctx context.Context, run *program.Run) (newest []*mvccpb.Event, err error) {
	late := run.WarnWhenLate("still waiting for disk I/O on %s", c.File)
	defer late.Stop()
	file, err := openFile(ctx, run, late, c.input, false)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, exit.Errorf(datadir.ExitNotDone, "%w", err).Hint("create it with `quorumctl snapshot save %s`", shellword.Quote(c.File))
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

// compare goes through the server's history from the snapshot's newest revision on. It waits at most timeout for each revision.
func (c *changes) compare(ctx context.Context, newest []*mvccpb.Event, timeout time.Duration) error {
	at, err := c.source.Newest(ctx)
	if err != nil {
		return err
	}
	if c.Newest = at.Revision; c.Newest < c.Revision {
		return otherHistory("the server is at revision %d, but %s is already at revision %d", c.Newest, c.File, c.Revision)
	}
	done := c.Revision
	if len(newest) > 0 { // otherwise nothing identifies the history: the store was empty, or had just been restored
		done--
	}
	if done == c.Newest {
		return nil
	}
	watch, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	late := time.AfterFunc(timeout, func() { cancel(context.DeadlineExceeded) })
	defer late.Stop()
	next, err := c.source.Follow(watch, done+1, true)
	for r := (source.Revision{}); err == nil && done < c.Newest; done = r.Number {
		late.Reset(timeout)
		r, err = next()
		switch late.Stop(); {
		case err != nil:
		case done < c.Revision && (r.Number != c.Revision || !slices.EqualFunc(r.Events, newest, sameChange)):
			err = otherHistory("revision %d differs between the server and %s", c.Revision, c.File)
		case done >= c.Revision && r.Number <= c.Newest:
			err = c.count(ctx, r)
		}
	}
	if err != nil && context.Cause(watch) == context.DeadlineExceeded {
		return context.DeadlineExceeded
	}
	return err
}

// compareAuth compares the version of users and roles, which have no revisions that a watch would report.
func (c *changes) compareAuth(ctx context.Context) error {
	version, err := c.source.AuthVersion(ctx)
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

func (c *changes) count(ctx context.Context, r source.Revision) error {
	for _, e := range r.Events {
		if lease := e.GetPrevKv().GetLease(); e.GetType() == mvccpb.Event_DELETE && lease != 0 {
			if _, known := c.gone[lease]; !known {
				ttl, err := c.source.LeaseTTL(ctx, lease)
				if err != nil {
					return err
				}
				c.gone[lease] = ttl == 0
			}
			if c.gone[lease] {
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
		fmt.Fprintf(w, "Nothing was written since revision %d, the newest in %s.\n", c.Revision, display.Text(c.File))
	} else {
		fmt.Fprintf(w, "%s since revision %d, the newest in %s.\n", display.Count(c.Changes, "change"), c.Revision, display.Text(c.File))
	}
	if c.Expired > 0 {
		fmt.Fprintf(w, "%s went with a lease that has ended.\n", display.Count(c.Expired, "key"))
	}
	if c.AuthUnknown && !c.authDenied {
		fmt.Fprintln(w, "Users and roles were not compared: this server does not report changes to them (etcd 3.4).")
	}
}
