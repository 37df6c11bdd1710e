package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/cheggaaa/pb/v3"

	"go.etcd.io/etcd/api/v3/mvccpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/mirror"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
)

// countInterval is the time between two lines on standard output that say how many changes were mirrored.
const countInterval = 30 * time.Second

const staleKeysHint = "a new copy does not remove keys that the source has deleted; first delete the mirrored keys at the destination"

// mirrorer copies from one cluster to another: first the keys as they are at one revision, then all changes since, in
// the order of their revisions and one revision in one transaction where that fits.
type mirrorer struct {
	program             *program.Run
	source, destination *connection.Session
	prefix, destPrefix  string // of a key there and here
	limited             bool   // --command-timeout bounds each write
	maxTxnOps           int    // 0: no limit

	total int64            // keys written or deleted
	base  int64            // revision of the initial copy; every attempt uses the same, or it would miss deletions
	done  int64            // revision up to which the destination is known to be complete, 0 when it is not known
	bar   *pb.ProgressBar  // total for a person
	tick  <-chan time.Time // when to print total

	inDoubt bool // the outcome of the last write is unknown
}

func newMirrorer(run *program.Run, f flags, source, destination *connection.Session) *mirrorer {
	destPrefix := f.destPrefix
	if destPrefix == "" && !f.noDestPrefix {
		destPrefix = f.prefix
	}
	return &mirrorer{
		program: run, source: source, destination: destination, prefix: f.prefix, destPrefix: destPrefix,
		done: max(f.rev-1, 0), limited: f.limited, maxTxnOps: int(f.maxTxnOps),
	}
}

// run does not return nil: a mirror is never finished. A signal ends it between two requests to the destination.
func (m *mirrorer) run(stop *program.StopSignal) error {
	ctx, cancel := context.WithCancel(stop.Ctx)
	defer cancel()
	f := m.mirror(ctx)
	if stop.Ctx.Err() != nil {
		f = exit.Errorf(stop.ExitCode(), "interrupted") // whatever it broke off
		m.program.EndedBy = stop.Got                    // as etcdctl's, which knows no signals
	}
	if m.inDoubt {
		f.Hint("the last write may still be applied, and would then undo later changes to its keys").
			Hint("before you start the mirror again, wait until every member of the destination is healthy or stopped")
	}
	if errors.Is(f, rpctypes.ErrCompacted) {
		f.Hints = []string{"the source has compacted revisions that were not mirrored yet; run the command without --rev to " +
			"copy all keys again", staleKeysHint}
	} else if m.done > 0 {
		f.Hint("to resume: --rev %d", m.done+1)
	} else if m.total > 0 || m.inDoubt {
		f.Hint(staleKeysHint)
	}
	return f
}

func (m *mirrorer) mirror(ctx context.Context) *exit.Error {
	ticker := time.NewTicker(countInterval)
	defer ticker.Stop()
	m.tick = ticker.C
	if m.done == 0 {
		if f := m.read(ctx, m.copyAll); f != nil {
			return f
		}
	}
	return m.read(ctx, m.follow)
}

// read repeats a phase after a transient failure of the source. A phase returns the source's errors as they are, and an [exit.Error]
// to end the mirror.
func (m *mirrorer) read(ctx context.Context, phase func(context.Context) error) (final *exit.Error) {
	err := connection.Retry(ctx, m.program, "reading the source", func() error {
		ctx, cancel := context.WithCancel(clientv3.WithRequireLeader(ctx)) // a partitioned member would stay silent
		defer cancel()
		if err := phase(ctx); !errors.As(err, &final) {
			return err
		}
		return nil
	})
	if err != nil {
		return m.source.Explain(err)
	}
	return final
}

// copyAll writes all keys as they are at one revision.
func (m *mirrorer) copyAll(ctx context.Context) error {
	if m.base == 0 {
		r, err := m.source.Get(ctx, cmp.Or(m.prefix, "\x00"), clientv3.WithCountOnly())
		if err != nil {
			return err
		}
		m.base = r.Header.GetRevision()
	}
	m.bar = nil
	pages, failed := mirror.NewSyncer(m.source.Client, m.prefix, m.base).SyncBase(ctx)
	for page := range pages {
		if m.bar == nil { // the count of the first page is that of all keys
			m.bar = m.program.Progress("copied keys:", page.Count)
			defer m.bar.Finish()
		}
		for _, kv := range page.Kvs {
			if f := m.write(ctx, 1, clientv3.OpPut(m.translate(kv.Key), string(kv.Value))); f != nil {
				return f
			}
		}
	}
	if err := <-failed; err != nil {
		return err
	}
	m.done = m.base
	return nil
}

// follow repeats changes until the source or the destination fails. Without progress notifications, the watch of an idle prefix would
// resume at its last change, which may be compacted.
func (m *mirrorer) follow(ctx context.Context) error {
	updates := m.source.Watch(ctx, m.prefix, clientv3.WithPrefix(), clientv3.WithRev(m.done+1), clientv3.WithProgressNotify())
	m.bar = m.program.Progress("mirrored changes:", 0)
	defer m.bar.Finish()
	for {
		select {
		case <-m.tick:
			m.printTotal()
		case r, ok := <-updates:
			if !ok {
				return exit.Errorf(exit.Failure, "the source ended the watch")
			}
			if err := r.Err(); err != nil {
				return err
			}
			if r.IsProgressNotify() {
				m.done = max(m.done, r.Header.GetRevision())
			} else if f := m.repeat(ctx, r.Events); f != nil {
				return f
			}
		}
	}
}

// repeat makes the changes of whole revisions in the destination.
func (m *mirrorer) repeat(ctx context.Context, events []*clientv3.Event) *exit.Error {
	var ops []clientv3.Op
	for i, ev := range events {
		if ev.Type == mvccpb.Event_DELETE {
			ops = append(ops, clientv3.OpDelete(m.translate(ev.Kv.Key)))
		} else {
			ops = append(ops, clientv3.OpPut(m.translate(ev.Kv.Key), string(ev.Kv.Value)))
		}
		last := i+1 == len(events) || events[i+1].Kv.ModRevision != ev.Kv.ModRevision
		if !last && len(ops) != m.maxTxnOps {
			continue
		}
		if f := m.write(ctx, len(ops), clientv3.OpTxn(nil, ops, nil)); f != nil {
			return f
		}
		ops = nil
		if last {
			m.done = ev.Kv.ModRevision
		}
	}
	return nil
}

// write executes a request in the destination that writes or deletes so many keys, unless ctx has ended: what has begun
// is better known to be done.
func (m *mirrorer) write(ctx context.Context, keys int, op clientv3.Op) *exit.Error {
	if ctx.Err() != nil {
		return m.source.Explain(ctx.Err())
	}
	if f := m.send(ctx, op); f != nil {
		return f
	}
	m.total += int64(keys)
	m.bar.Add(keys)
	select {
	case <-m.tick:
		m.printTotal()
	default:
	}
	return nil
}

// send repeats a write for as long as the destination rejects it. A write with an unknown outcome ends the mirror, because it could still be
// applied after later writes. No comparison can prevent that: a key that was created and deleted again looks as it did before. Once ctx
// has ended, the write has --command-timeout to finish.
func (m *mirrorer) send(ctx context.Context, op clientv3.Op) *exit.Error {
	timeout := m.destination.Settings.CommandTimeout
	request, abandon := context.WithCancel(clientv3.WithRequireLeader(context.Background())) // a rejection instead of a timeout
	defer abandon()
	defer context.AfterFunc(ctx, func() { time.AfterFunc(timeout, abandon) })()
	if m.limited {
		var cancel func()
		request, cancel = context.WithTimeout(request, timeout)
		defer cancel()
	}
	defer m.program.WarnWhenLate("the mirror makes no progress, because the destination has not accepted a write").Stop()
	err := connection.RetryWrite(request, m.program, "a write to the destination", func() error {
		_, err := m.destination.Do(request, op)
		return err
	})
	if err == nil {
		return nil
	}
	m.inDoubt = m.destination.MayBeApplied(err)
	return m.destination.Explain(err)
}

func (m *mirrorer) printTotal() {
	fmt.Fprintln(m.program.Stdout, m.total)
	m.program.Stdout.Flush()
}

// translate puts the destination's prefix in place of the source's.
func (m *mirrorer) translate(key []byte) string {
	return m.destPrefix + strings.TrimPrefix(string(key), m.prefix)
}
