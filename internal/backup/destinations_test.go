package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// The tests of this file are the rules that hold for every destination.

func (a *backupTest) expectSame(first State, p process) State {
	a.Helper()
	s := a.expectAll()
	if s.Name != first.Name {
		a.Fatalf("a new chain, %s, has replaced %s:\n%s", s.Name, first.Name, p.text())
	}
	return s
}

func (a *backupTest) expectLog(p process, text string, count int) {
	a.Helper()
	if strings.Count(p.text(), text) != count {
		a.Errorf("want %q %d times:\n%s", text, count, p.text())
	}
}

func (a *backupTest) has(name string) bool {
	return slices.ContainsFunc(a.heads(a.repo), func(h Head) bool { return h.Name == name })
}

// backUp runs a backup of some writes, and stops it.
func (a *backupTest) backUp(c Config) State {
	a.Helper()
	p := a.start(c)
	a.write(19)
	s := a.expectAll()
	p.end(a.T)
	return s
}

func TestLossIsBounded(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.start(Config{})
		a.expectAll()
		a.write(30)
		if time.Sleep(time.Second); !a.isPlain() {
			time.Sleep(MaxInterval)
		}
		if synctest.Wait(); a.verify(a.repo)[0].Last != int64(a.writes)+1 {
			a.Errorf("the backup lacks revision %d", a.writes+1)
		}
	})
}

func TestChainIsContinued(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.cluster.SetUser("eve", "1")
		p := a.start(Config{Interval: time.Second})
		first := a.expectAll()
		for i, end := range []func(){func() { p.end(a.T) }, func() { p.kill() }, func() { p.kill() }, func() { p.end(a.T) }} {
			a.cluster.Cut()
			a.write(4 + 3*i)
			a.expectLog(p, "trouble", 0)
			end()
			a.write(3)
			a.cluster.SetUser("eve", strings.Repeat("p", i%2)) // a new run does not know which users the chain has
			p = a.start(Config{Interval: time.Second})
			if s := a.expectSame(first, p); s.Snapshot != first.Snapshot || p.Chains.Load() != 0 {
				a.Errorf("restart %d has taken a snapshot:\n%s", i, p.text())
			}
		}
	})
}

func TestIdleRestartLeavesNoGap(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		p := a.start(Config{})
		first := a.expectAll()
		p.end(a.T)
		p = a.start(Config{})
		if gaps := a.expectSame(first, p).Gaps(); len(gaps) != 0 {
			a.Errorf("gaps: %v", gaps)
		}
		time.Sleep(10 * time.Minute)
		p.end(a.T)
		stopped := time.Now().Truncate(time.Millisecond)
		a.write(2)
		p = a.start(Config{})
		if gaps := a.expectSame(first, p).Gaps(); len(gaps) != 1 || !gaps[0].From.Equal(stopped) {
			a.Errorf("the backup stopped at %v, and has the gaps %v", stopped, gaps)
		}
	})
}

// TestNewChain has what makes a restarted run begin a new chain, and says whether retention may delete the old one.
func TestNewChain(t *testing.T) {
	for _, c := range []struct {
		why       string
		happen    func(*backupTest)
		kept      bool
		histories int
	}{
		{"differs between", func(a *backupTest) { a.swap(5, 30) }, true, 2},
		{"had already reached revision 21", func(a *backupTest) { a.swap(1, 0) }, true, 2},
		{"is compacted", func(a *backupTest) { a.cluster.Outrun() }, true, 1},
		{"missing", func(a *backupTest) { a.delete(a.objects("base.db*")...) }, false, 1},
		{"SHA-256|was changed", func(a *backupTest) { a.flip(a.objects("base.db*")[0]) }, false, 1},
		{"missing|was changed", func(a *backupTest) { a.flip(a.objects("*.revs*")[0]) }, false, 1},
		{"recipients have changed", (*backupTest).newKey, false, 1},
	} {
		t.Run(c.why, func(t *testing.T) {
			everywhere(t, func(a *backupTest) {
				first := a.backUp(Config{})
				c.happen(a)
				// The first chain is not due yet, or its age could end it before the damage is found.
				p := a.start(Config{Keep: time.Second, chainAge: time.Since(first.Began) + 20*time.Second})
				if a.expectAll().Name == first.Name {
					a.Error("the same chain goes on")
				}
				time.Sleep(3 * time.Minute)
				p.end(a.T)
				if !slices.ContainsFunc(strings.Split(c.why, "|"), func(why string) bool { return strings.Contains(p.text(), why) }) {
					a.Errorf("it does not say why:\n%s", p.text())
				}
				if heads := a.heads(a.repo); a.has(first.Name) != c.kept || len(heads) > 3 || len(Lineages(heads)) != c.histories {
					a.Errorf("the chains are %v:\n%s", Lineages(heads), p.text())
				}
			})
		})
	}
}

func TestOtherHistoryKey(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		first := a.backUp(Config{})
		other := Config{HistoryKey: []byte("the key of another host"), Keep: time.Second}
		if continued := a.backUp(other).Name == first.Name; continued == a.encrypted {
			a.Errorf("the chain is continued: %t", continued)
		}
		if heads := a.heads(a.repo); a.encrypted && (!slices.Equal(Unproven(heads), []string{first.Name}) || len(Lineages(heads)) != 1) {
			a.Errorf("the chains are %+v", heads)
		}
		history := a.cluster.History()
		last := history[len(history)-1]
		guess := archive.HistoryKey(nil).Fingerprint(last.Number, last.Events).MAC
		names := a.objects(chain.CompleteName)
		if found := bytes.Contains(a.read(names[len(names)-1]), []byte(guess)); a.encrypted && found || a.bucket != nil && !a.encrypted && !found {
			a.Errorf("the manifest confirms a guessed value: %t", found)
		}
	})
}

// TestOutrun compacts what a run has not read yet. The connection proves that the history is the same.
func TestOutrun(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		p := a.start(Config{Keep: time.Nanosecond})
		first := a.expectAll()
		a.cluster.Outrun()
		time.Sleep(time.Second / 2)
		a.expectLog(p, "begins ", 2)
		a.expectLog(p, "compacted", 1)
		a.expectAll()
		if a.expectLog(p, "trouble", 0); len(Unproven(a.heads(a.repo))) != 0 {
			a.Errorf("%s is kept", first.Name)
		}
	})
}

func TestRunningBackupNoticesLoss(t *testing.T) {
	for name, pattern := range map[string]string{"everything": "*", "snapshot": "base.db*", "segment": "00000001*.revs*"} {
		t.Run(name, func(t *testing.T) {
			everywhere(t, func(a *backupTest) {
				p := a.start(Config{})
				first := a.expectAll()
				a.delete(a.objects(pattern)...)
				all, err := a.repo.Examine(a.Context(), a.heads(a.repo), ExamineOptions{Quick: true})
				if a.must(err); name == "snapshot" && all[0].Damage == nil {
					a.Error("the quick status finds no damage")
				}
				time.Sleep(2*time.Minute - settled)
				if a.expectAll().Name == first.Name || p.Failures.Load() == 0 {
					a.Errorf("%d failures:\n%s", p.Failures.Load(), p.text())
				}
				a.expectLog(p, first.Name+": the chain cannot be continued", 1)
			})
		})
	}
}

func TestChainThatIsNeverListed(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.cluster.Stop(true)
		p := a.start(Config{})
		p.fail(func(op, name string) error {
			if op == "read" && path.Dir(name) == "." {
				return fs.ErrNotExist
			}
			return nil
		})
		a.cluster.Stop(false)
		time.Sleep(10 * time.Minute)
		if a.expectLog(p, "is up to date", 0); p.Complete.Load() != nil || p.Chains.Load() > 5 || !strings.Contains(p.text(), "is missing from") {
			a.Errorf("%d chains, complete until %v:\n%s", p.Chains.Load(), p.Complete.Load(), p.text())
		}
	})
}

func TestListingsLag(t *testing.T) {
	in(t, destinations[1:], func(a *backupTest) {
		p := a.start(Config{Interval: time.Second})
		first := a.expectAll()
		var written sync.Map
		p.fail(func(op, name string) error {
			if op == "write" && strings.Contains(name, ".revs") {
				written.Store(name, time.Now())
			} else if at, ok := written.Load(name); ok && time.Since(at.(time.Time)) < 5*time.Second {
				return fs.ErrNotExist
			}
			return nil
		})
		a.write(200)
		a.expectSame(first, p)
	})
}

func TestBackupOfAnEmptyCluster(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.cluster.Restore(1)
		p := a.start(Config{})
		first := a.expectAll()
		a.cluster.Cut()
		a.expectSame(first, p)
		p.end(a.T)
		a.cluster.Outrun()
		a.start(Config{})
		if a.expectAll(); len(Unproven(a.heads(a.repo))) != 0 {
			a.Error("the chain without keys is kept")
		}
	})
}

func TestOutagesNeedNoNewChain(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		p := a.start(Config{})
		first := a.expectAll()
		p.down.Store(true)
		a.write(100)
		p.down.Store(false)
		if s := a.expectSame(first, p); len(s.Gaps()) != 0 || !strings.Contains(p.text(), "trouble") {
			a.Errorf("after an outage of the destination: gaps %v\n%s", s.Gaps(), p.text())
		}
		a.expectLog(p, "is written again", 1)

		a.cluster.Stop(true)
		a.cluster.SetUser("u", "p")
		a.write(30)
		a.cluster.Stop(false)
		s := a.expectSame(first, p)
		gaps := s.Gaps()
		if s.Journal = new(chain.Journal); len(gaps) != 1 || s.Archived && fmt.Sprint(s.Gaps()) != fmt.Sprint(gaps) {
			a.Errorf("after an outage of the source: gaps %v in the manifest and %v in the journal", s.Gaps(), gaps)
		}
	})
}

// The buffer is the only copy of the last revisions of a cluster that is lost.
func TestBufferIsStoredAfterTheSourceIsLost(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		p := a.start(Config{})
		a.expectAll()
		p.down.Store(true)
		a.write(5)
		a.cluster.Stop(true)
		time.Sleep(settled)
		p.down.Store(false)
		time.Sleep(settled)
		if synctest.Wait(); a.verify(a.repo)[0].Last != int64(a.writes)+1 {
			a.Errorf("the backup lacks revision %d", a.writes+1)
		}
	})
}

// TestMemberIsLostDuringTheUpload leaves out the plain directory, which has no upload.
func TestMemberIsLostDuringTheUpload(t *testing.T) {
	for name, lose := range map[string]func(*backupTest){
		"restarted": func(a *backupTest) { a.cluster.Cut(); a.write(20); a.cluster.Cut() },
		"idle":      func(a *backupTest) { a.cluster.Cut() },
		"gone":      func(a *backupTest) { a.cluster.Stop(true) },
		"wiped":     func(a *backupTest) { a.swap(1, 5) },
	} {
		t.Run(name, func(t *testing.T) {
			in(t, destinations[1:], func(a *backupTest) {
				a.cluster.Stop(true)
				p := a.start(Config{})
				p.fail(func(op, name string) error {
					if op == "write" && strings.Contains(name, chain.BaseName) && p.Chains.Load() == 1 {
						time.Sleep(5 * time.Minute)
					}
					return nil
				})
				a.cluster.Stop(false)
				time.Sleep(settled)
				lose(a)
				time.Sleep(6 * time.Minute)
				synctest.Wait()
				all, chains := a.verify(a.repo), 1
				if name == "wiped" {
					chains = 2
				}
				if len(all) != chains || all[0].Snapshot != 2 || int(p.Chains.Load()) != chains || len(Lineages(a.heads(a.repo))) != chains {
					a.Fatalf("%+v\n%s", all, p.text())
				}
				a.cluster.Stop(false)
				if s := a.expectAll(); s.Name != all[chains-1].Name {
					a.Errorf("a new chain:\n%s", p.text())
				}
			})
		})
	}
}

// TestSnapshotCutOff cuts the first snapshots after every number of messages: no chain is left of them.
func TestSnapshotCutOff(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		for range 20 {
			a.cluster.Put("a", strings.Repeat("x", 10_000), 0)
		}
		for n := range 6 {
			a.cluster.CutSnapshot(n)
			p := a.start(Config{})
			time.Sleep(time.Second / 2)
			if heads := a.heads(a.repo); len(heads) != 0 {
				a.Errorf("after %d messages: %+v", n, heads)
			}
			a.expectLog(p, "is deleted: it was not completed", int(p.Chains.Load()))
			p.end(a.T)
		}
		a.start(Config{})
		a.expectAll()
	})
}

func TestPauseAfterFailedSnapshotsGrows(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.cluster.CutSnapshot(1)
		p := a.start(Config{})
		for range 1200 {
			time.Sleep(time.Second / 2)
			a.cluster.CutSnapshot(1)
		}
		if n := a.cluster.Snapshots(); n < 3 || n > 6 || p.FailedSnapshots.Load() != int64(n) {
			a.Errorf("%d snapshots in ten minutes, of which %d are counted", n, p.FailedSnapshots.Load())
		}
		a.expectLog(p, "trouble: "+sample.ErrCut.Error(), 1)
		a.cluster.CutSnapshot(-1)
		time.Sleep(beginAgain)
		if a.expectAll(); p.FailedSnapshots.Load() != 0 {
			a.Error("failed snapshots are still reported")
		}
	})
}

// TestOldChainGoesOn lets the snapshot of a new chain fail again and again: the old one has everything meanwhile.
func TestOldChainGoesOn(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		p := a.start(Config{chainAge: 10 * time.Minute})
		first := a.expectAll()
		for i := range int64(2) {
			a.cluster.CutSnapshot(1)
			time.Sleep(10 * time.Minute)
			a.write(1)
			if a.expectSame(first, p); p.FailedSnapshots.Load() != i+1 {
				a.Errorf("%d failed snapshots are counted, want %d", p.FailedSnapshots.Load(), i+1)
			}
		}
		time.Sleep(10 * time.Minute)
		if a.expectAll().Name == first.Name {
			a.Errorf("no new chain\n%s", p.text())
		}
	})
}

// TestDamagedMember gets snapshots that no restore would take: no chain begins with them, and another member is asked.
func TestDamagedMember(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.cluster.RotSnapshot()
		p := a.start(Config{chainAge: 5 * time.Minute})
		first := a.expectAll()
		a.cluster.RotSnapshot()
		time.Sleep(5 * time.Minute)
		a.write(1)
		if a.expectAll().Name == first.Name || len(a.heads(a.repo)) != 2 {
			a.Errorf("want a second chain:\n%s", p.text())
		}
		a.expectLog(p, "m: "+snapfile.ErrDamaged.Error(), 2)
	})
}

// TestRetention: what is deleted is older than it has to be. All chains of another cluster stay, even if it has the same ID.
func TestRetention(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		config := Config{Keep: 3 * time.Minute, chainAge: time.Minute}
		p := a.start(config)
		time.Sleep(10*time.Minute + 30*time.Second)
		p.end(a.T)
		heads := a.heads(a.repo)
		if len(heads) < 4 || len(heads) > 5 {
			a.Fatalf("%d chains\n%s", len(heads), p.text())
		}
		for _, id := range []uint64{8, a.cluster.ID} {
			p = a.startFor(sample.NewCluster(id), config)
			time.Sleep(6 * time.Minute)
			p.end(a.T)
			if slices.ContainsFunc(heads, func(h Head) bool { return !a.has(h.Name) }) || !strings.Contains(p.text(), "is deleted: it ended") {
				a.Errorf("the backup of cluster %x has left the chains %v\n%s", id, Lineages(a.heads(a.repo)), p.text())
			}
		}
	})
}

func TestLostJournalEndsTheChain(t *testing.T) {
	in(t, destinations[:1], func(a *backupTest) {
		first := a.backUp(Config{})
		a.delete(a.objects("*.journal")...)
		if a.backUp(Config{}).Name == first.Name || a.verify(a.repo)[0].Damage == nil || len(Unproven(a.heads(a.repo))) != 0 {
			a.Errorf("the chains are %+v", a.verify(a.repo))
		}
	})
}

// A directory in place of a file cannot be read, even by root.
func TestUnreadableFileIsNotDamage(t *testing.T) {
	for _, file := range []string{chain.BaseName, chain.CompleteName} {
		in(t, destinations[:1], func(a *backupTest) {
			name := path.Join(a.backUp(Config{}).Name, file)
			a.delete(name)
			a.must(os.Mkdir(a.repo.Path(name), 0o700))
			if all, err := examine(a.Context(), a.repo); err == nil {
				a.Errorf("%s of the newest chain is unreadable, and the result is %+v", file, all)
			}
			a.backUp(Config{})
			if old := a.verify(a.repo)[0]; old.Damage != nil || old.Unreadable == nil {
				a.Errorf("%s: damage %v, unreadable %v", file, old.Damage, old.Unreadable)
			}
		})
	}
}

func TestTwoClustersShareADestination(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.start(Config{chainAge: time.Minute})
		time.Sleep(settled)
		a.startFor(sample.NewCluster(8), Config{Keep: time.Second, chainAge: time.Minute})
		time.Sleep(3 * time.Minute)
		synctest.Wait()
		if heads := a.heads(a.repo); len(Lineages(heads)[0]) != 4 || len(Successors(heads)) != 0 {
			a.Errorf("the chains are %v", Lineages(heads))
		}
	})
}

func TestChainFromTheFuture(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		p := a.start(Config{now: func() time.Time { return time.Now().Add(9 * time.Hour) }})
		time.Sleep(settled)
		p.end(a.T)
		p = a.start(Config{})
		if s := a.expectAll(); !s.InFuture(time.Now()) || s.InFuture(time.Now().Add(9*time.Hour)) {
			a.Errorf("%s is not reported", s.Name)
		}
		a.expectLog(p, "dated in the future", 1)
	})
}

// TestSecondRun: the first run becomes the spare in a plain directory, and the second run elsewhere. One chain is enough for both.
func TestSecondRun(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		first := a.start(Config{})
		s := a.expectAll()
		second := a.start(Config{})
		a.write(100)
		got := a.expectSame(s, second)
		if a.isPlain() {
			first, second = second, first
		}
		if !second.Spare.Load() || second.Complete.Load().Revision != got.Last {
			a.Fatalf("the second run is not the spare:\n%s", second.text())
		}
		first.down.Store(true) // it buffers, and later uploads its own branch of the chain
		a.write(100)
		first.down.Store(false)
		a.write(100)
		if a.expectSame(s, second); second.Spare.Load() || !first.Spare.Load() {
			a.Errorf("the spare has not taken over:\n%s\n\n%s", first.text(), second.text())
		}
	})
}

func TestTwoRunsThatStartTogether(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		for range 2 { // without a chain, and with one
			one, other := a.start(Config{}), a.start(Config{})
			a.write(200)
			a.expectAll()
			if one.Spare.Load() == other.Spare.Load() || len(a.heads(a.repo)) > 2 {
				a.Errorf("want one writer:\n%s\n\n%s", one.text(), other.text())
			}
			one.end(a.T)
			other.end(a.T)
		}
	})
}

// TestSpareOfAnotherCluster copies a configuration, so that two clusters have one ID and one destination.
func TestSpareOfAnotherCluster(t *testing.T) {
	for _, c := range []struct {
		name, key string
		writes    int
	}{{"behind", "other", 1}, {"ahead", "other", 50}, {"same revision", "", 20}} {
		t.Run(c.name, func(t *testing.T) {
			in(t, destinations[1:], func(a *backupTest) {
				first := a.backUp(Config{})
				production := a.start(Config{})
				time.Sleep(settled)
				staging, config := sample.NewCluster(a.cluster.ID), Config{}
				for range c.writes {
					staging.Put("k", "staging", 0)
				}
				if c.key != "" {
					config.HistoryKey = []byte(c.key)
				}
				spare := a.startFor(staging, config)
				time.Sleep(2 * time.Minute)
				production.end(a.T)
				time.Sleep(2 * time.Minute)
				a.expectSame(first, a.start(Config{}))
				if a.expectLog(spare, ErrOtherCluster.Error(), 1); spare.Complete.Load() != nil || spare.Failures.Load() == 0 {
					a.Errorf("the spare reports %v, and %d failures", spare.Complete.Load(), spare.Failures.Load())
				}
			})
		})
	}
}

func TestUnreadableOldChain(t *testing.T) {
	for _, object := range []string{chain.BaseName, chain.CompleteName} {
		in(t, destinations[1:], func(a *backupTest) {
			old := a.backUp(Config{})
			a.newKey()
			a.backUp(Config{})
			l := &link{Store: a.repo.Store}
			l.fail(func(op, name string) error {
				if op == "read" && strings.HasPrefix(name, path.Join(old.Name, object)) {
					return objstore.ErrArchived
				}
				return nil
			})
			all := a.verify(Repository{l, a.repo.Dir})
			if _, ok := all[1].Current(); !ok || !errors.Is(all[0].Unreadable, objstore.ErrArchived) || all[0].Damage != nil {
				a.Errorf("%+v", all)
			}
		})
	}
}

func TestMissingObjectIsDenied(t *testing.T) {
	inBucket(t, func(a *backupTest) {
		a.cluster.Stop(true)
		p := a.start(Config{chainAge: 30 * time.Second})
		p.fail(func(op, name string) error {
			if op == "read" && path.Base(name) == chain.CompleteName && a.bucket.Objects()[name] == nil {
				return objstore.ErrDenied
			}
			return nil
		})
		a.cluster.Stop(false)
		a.write(60)
		a.expectAll()
		a.expectLog(p, "denied", 0)
	})
}

// TestOverwritingIsForbidden: the backup cannot report success, but keeps storing revisions and beginning chains.
func TestOverwritingIsForbidden(t *testing.T) {
	inBucket(t, func(a *backupTest) {
		for range 2 {
			a.cluster.Stop(true)
			p := a.start(Config{chainAge: 2 * time.Minute})
			p.fail(func(op, name string) error {
				if op == "write" && a.bucket.Objects()[name] != nil {
					return objstore.ErrDenied
				}
				return nil
			})
			a.cluster.Stop(false)
			a.write(280)
			time.Sleep(2 * markInterval)
			synctest.Wait()
			if s := newestOf(a.verify(a.repo))[0]; s.Last != int64(a.writes)+1 || p.Chains.Load() != 2 || p.Failures.Load() == 0 {
				a.Errorf("revision %d of %d, %d chains:\n%s", s.Last, a.writes+1, p.Chains.Load(), p.text())
			}
			p.kill()
		}
	})
}

func TestSegmentsAreCompressed(t *testing.T) {
	in(t, destinations[1:], func(a *backupTest) {
		a.start(Config{})
		before := a.expectAll().Bytes
		for range 100 {
			a.cluster.Put("k", strings.Repeat("compressible ", 800), 0)
		}
		if added := a.expectAll().Bytes - before; added > 10_000 {
			a.Errorf("1 MB of values has added %d bytes", added)
		}
	})
}

func TestQuickStatusFindsMissingRevisions(t *testing.T) {
	everywhere(t, func(a *backupTest) {
		a.backUp(Config{})
		a.backUp(Config{})
		damage := func() error {
			all, err := a.repo.Examine(a.Context(), a.heads(a.repo), ExamineOptions{Quick: true})
			a.must(err)
			return all[0].Damage
		}
		for _, name := range a.objects("*.revs*") {
			a.must(damage())
			content := a.read(name)
			a.delete(name)
			if damage() == nil {
				a.Errorf("the quick status passes without %s", name)
			}
			a.put(name, content)
		}
	})
}
