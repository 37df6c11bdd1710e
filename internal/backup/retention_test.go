package backup

import (
	"context"
	"os"
	"path"
	"syscall"
	"testing"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// fiveChains leaves five chains of one history.
func (a *backupTest) fiveChains() []Head {
	p := a.start(Config{Keep: Forever, chainAge: 20 * time.Second})
	a.write(130)
	p.end(a.T)
	heads := a.heads(a.repo)
	if len(heads) != 5 {
		a.Fatalf("%d chains:\n%s", len(heads), p.text())
	}
	return heads
}

func TestRetentionOnAFullDestination(t *testing.T) {
	corruptNewest := func(a *backupTest) { a.flip(a.objects(chain.BaseName + "*")[4]) }
	for name, c := range map[string]struct {
		prepare func(*backupTest)
		keep    time.Duration
		failure error
		deleted int
	}{
		"revisions do not fit":    {nil, time.Second, syscall.ENOSPC, retiredPerChain},
		"a snapshot does not fit": {(*backupTest).newKey, time.Second, syscall.ENOSPC, retiredPerChain},
		"nothing has expired":     {nil, time.Hour, syscall.ENOSPC, 0},
		"another failure":         {nil, time.Second, syscall.EIO, 0},
		"corrupt newest chain":    {corruptNewest, time.Second, syscall.ENOSPC, 0},
	} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(a *backupTest) {
				heads := a.fiveChains()
				if c.prepare != nil {
					c.prepare(a)
				}
				a.cluster.Stop(true)
				p := a.start(Config{Keep: c.keep})
				p.fail(func(op, _ string) error {
					if op == "write" {
						return c.failure
					}
					return nil
				})
				a.cluster.Stop(false)
				time.Sleep(2 * settled)
				for i, h := range heads {
					if a.has(h.Name) != (i >= c.deleted) {
						a.Errorf("chain %d exists: %t\n%s", i, a.has(h.Name), p.text())
					}
				}
			})
		})
	}
}

func TestWrongClockDeletesFewOrphans(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.fiveChains()
		a.delete(a.objects(chain.CompleteName)...)
		p := a.start(Config{now: func() time.Time { return time.Now().AddDate(1, 0, 0) }})
		time.Sleep(settled)
		a.expectLog(p, "is deleted", retiredPerChain)
	})
}

// A directory in place of a file cannot be read, even by root.
func TestUnreadableOriginsProveNothing(t *testing.T) {
	in(t, destinations[:1], func(a *backupTest) {
		first := a.backUp(Config{})
		a.cluster.Outrun()
		for _, s := range []State{first, a.backUp(Config{})} {
			name := path.Join(s.Name, archive.OriginName)
			a.delete(name)
			a.must(os.Mkdir(a.repo.Path(name), 0o700))
		}
		if len(Unproven(a.heads(a.repo))) != 1 {
			a.Errorf("retention may delete %s", first.Name)
		}
	})
}

// The writer has not learned that its first mark was stored, as after a lost response.
func TestChainWithAStoredMarkIsNotDiscarded(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		s := a.backUp(Config{})
		r := &run{Config: Config{To: a.repo, Report: a.Logf}}
		r.pending = &output{Writer: archive.Destination{Store: a.repo.Store}.Create(s.Chain, "", "", s.Snapshot)}
		r.pending.startTask(a.Context(), context.Context.Err)
		r.discard(a.Context())
		if !a.has(s.Name) {
			a.Error("the complete chain was deleted")
		}
	})
}
