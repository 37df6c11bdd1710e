package backup

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

func failAll(err error) func(string, string) error { return func(string, string) error { return err } }

// TestEveryStateOfABucket examines the bucket as a crash after each request would leave it, through new chains and retention.
func TestEveryStateOfABucket(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		a.bucket.Record()
		r := a.start(Config{Keep: time.Second, chainAge: 25 * time.Second, Interval: 5 * time.Second})
		for i := range 6 {
			a.write(12)
			a.cluster.SetUser(secret+strconv.Itoa(i%2), strings.Repeat("p", i%3))
		}
		a.expectAll()
		r.end(a.T)
		if !strings.Contains(r.text(), "is deleted") {
			a.Errorf("no chain was deleted:\n%s", r.text())
		}
		var best int64
		for i, state := range a.bucket.States() {
			var last int64
			for _, s := range a.verify(Repository{Store: state}) {
				if last = max(last, s.Last); s.Damage != nil {
					a.Fatalf("after request %d, %s is corrupt: %v", i, s.Name, s.Damage)
				}
			}
			if last < best {
				a.Fatalf("after request %d the bucket restores revision %d, and before it %d", i, last, best)
			}
			best = last
			for name, content := range state.Objects() {
				if bytes.Contains(content, []byte(secret)) {
					a.Fatalf("%s has clear text", name)
				}
			}
		}
		a.must(filepath.WalkDir(a.temp, func(path string, e fs.DirEntry, err error) error {
			if err == nil && path != a.temp {
				a.Errorf("%s was left behind", path)
			}
			return err
		}))
	})
}

func TestMissingOrChangedObject(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		r := a.start(Config{Interval: 2 * time.Second})
		a.write(15)
		intact := a.expectAll()
		r.end(a.T)
		objects := a.bucket.Objects()
		names := slices.Sorted(maps.Keys(objects))
		for i, name := range names {
			flipped := bytes.Clone(objects[name])
			flipped[len(flipped)/2] ^= 1
			for harm, content := range map[string][]byte{
				"deleted": nil, "flipped": flipped, "truncated": flipped[:len(flipped)/3], "empty": {}, "swapped": objects[names[(i+1)%len(names)]],
			} {
				changed := maps.Clone(objects)
				if changed[name] = content; content == nil {
					delete(changed, name)
				}
				s := a.verify(Repository{Store: sample.NewBucket(changed)})[0]
				unfinished := content == nil && path.Base(name) == chain.CompleteName && s.Last == 0
				if _, current := s.Current(); current || s.Damage == nil && !unfinished {
					a.Errorf("%s is %s, and the status has revision %d and damage %v", name, harm, s.Last, s.Damage)
				}
				if strings.Contains(name, ".revs") && (s.Last < intact.Snapshot || !strings.Contains(s.Damage.Error(), path.Base(name)[:8])) {
					a.Errorf("%s is %s: revision %d, damage %v", name, harm, s.Last, s.Damage)
				}
			}
		}
	})
}

func TestOutagesNeedNoNewChain(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		r := a.start(Config{})
		first := a.expectAll()
		a.bucket.Fail(failAll(objstore.ErrUnreachable))
		a.write(100)
		a.bucket.Fail(failAll(objstore.ErrDenied))
		a.write(30)
		a.bucket.Fail(nil)
		if s := a.expectAll(); s.Name != first.Name || len(s.Gaps()) != 0 || strings.Count(r.text(), "trouble") != 2 {
			a.Errorf("after an outage of the bucket: chain %s, gaps %v\n%s", s.Name, s.Gaps(), r.text())
		}

		a.cluster.Stop(true)
		a.cluster.SetUser("u", "p")
		a.write(30)
		a.cluster.Stop(false)
		s := a.expectAll()
		gaps := fmt.Sprint(s.Gaps())
		if s.Journal = new(chain.Journal); s.Name != first.Name || len(s.Gaps()) != 1 || fmt.Sprint(s.Gaps()) != gaps {
			a.Errorf("after an outage of the source: chain %s, gaps %v in the manifest and %v in the journal", s.Name, s.Gaps(), gaps)
		}
	})
}

// The buffer is the only copy of the last revisions of a cluster that is lost.
func TestBufferIsUploadedAfterTheSourceIsLost(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		a.start(Config{})
		a.expectAll()
		a.bucket.Fail(failAll(objstore.ErrUnreachable))
		a.write(5)
		a.cluster.Stop(true)
		time.Sleep(settled)
		a.bucket.Fail(nil)
		time.Sleep(settled)
		synctest.Wait()
		if s := a.verify(a.repo)[0]; s.Last != int64(a.writes)+1 {
			a.Errorf("the backup has revision %d of %d", s.Last, a.writes+1)
		}
	})
}

func TestFullBufferStopsReading(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		a.start(Config{})
		a.expectAll()
		a.bucket.Fail(failAll(objstore.ErrUnreachable))
		const valueBytes = 1 << 20
		for range 2*fileBytes/valueBytes + 2 {
			a.cluster.Put("large", strings.Repeat("v", valueBytes), 0)
		}
		time.Sleep(settled)
		a.bucket.Fail(nil)
		time.Sleep(settled)
		synctest.Wait()
		for name, content := range a.bucket.Objects() {
			if len(content) > fileBytes+2*valueBytes {
				a.Errorf("%s has %d bytes", name, len(content))
			}
		}
		if mark := a.heads(a.repo)[0].Mark; mark.Revision != int64(len(a.cluster.History()))+1 {
			a.Errorf("the backup is complete up to revision %d", mark.Revision)
		}
	})
}

// TestRequestsPerMinute bounds what a bucket costs.
func TestRequestsPerMinute(t *testing.T) {
	for _, c := range []struct {
		name        string
		interval    time.Duration
		busy        bool
		least, most int
	}{{"idle", time.Second, false, 5, 6}, {"default", 0, true, 10, 13}, {"every second", time.Second, true, 55, 73}} {
		t.Run(c.name, func(t *testing.T) {
			inBucket(t, func(a *archiveTest) {
				a.start(Config{Interval: c.interval})
				a.expectAll()
				a.bucket.Record()
				for end := time.Now().Add(5 * time.Minute); time.Now().Before(end); time.Sleep(time.Millisecond) {
					if a.write(1); !c.busy {
						time.Sleep(time.Until(end))
					}
				}
				if n := len(a.bucket.States()) / 5; n < c.least || n > c.most {
					a.Errorf("%d uploads per minute, want %d to %d", n, c.least, c.most)
				}
			})
		})
	}
}

func TestSpare(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		var stats Stats
		first := a.start(Config{})
		s := a.expectAll()
		second := a.start(Config{Stats: &stats})
		a.write(200)
		if got := a.expectAll(); got.Name != s.Name || !stats.Spare.Load() || stats.Complete.Load().Revision != got.Last {
			a.Fatalf("the second run is not the spare of %s:\n%s", s.Name, second.text())
		}
		first.end(a.T)
		if a.expectAll().Name == s.Name || stats.Spare.Load() {
			a.Errorf("the spare has not taken over:\n%s", second.text())
		}
	})
}

func TestTwoRunsThatStartTogether(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		var stats [2]Stats
		runs := []*runner{a.start(Config{Stats: &stats[0]}), a.start(Config{Stats: &stats[1]})}
		a.write(200)
		a.expectAll()
		if stats[0].Spare.Load() == stats[1].Spare.Load() || len(a.heads(a.repo)) > 2 {
			a.Errorf("want one spare:\n%s\n\n%s", runs[0].text(), runs[1].text())
		}
	})
}

// Each day and each restart add a chain, and some chains outlive the retention period together.
func TestRetentionKeepsUpWithRestarts(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		const keep = 10 * time.Minute
		restart := func(pause time.Duration) {
			r := a.start(Config{Keep: keep})
			a.write(3)
			r.end(a.T)
			time.Sleep(pause)
		}
		for range 6 {
			restart(time.Second)
		}
		time.Sleep(keep)
		for i := range 8 {
			before := len(a.heads(a.repo))
			if restart(keep); len(a.heads(a.repo)) < before-1 {
				a.Errorf("restart %d deleted more than two chains", i)
			}
		}
		if n := len(a.heads(a.repo)); n > 2 {
			a.Errorf("%d chains are left", n)
		}
	})
}

func TestDeletingIsDeniedOrDisabled(t *testing.T) {
	for _, keep := range []time.Duration{time.Second, Forever} {
		inBucket(t, func(a *archiveTest) {
			a.bucket.Fail(func(op, _ string) error {
				if op == "delete" {
					return objstore.ErrDenied
				}
				return nil
			})
			r := a.start(Config{Keep: keep, chainAge: 20 * time.Second})
			a.write(60)
			a.expectAll()
			if warned := strings.Contains(r.text(), "not deleted"); warned != (keep != Forever) || len(a.heads(a.repo)) < 3 {
				a.Errorf("keep %v:\n%s", keep, r.text())
			}
		})
	}
}

func TestDeniedAtTheStartEndsTheRun(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		a.bucket.Fail(func(op, _ string) error {
			if op == "write" {
				return objstore.ErrDenied
			}
			return nil
		})
		r := a.start(Config{})
		if <-r.ended; !errors.Is(r.err, objstore.ErrDenied) {
			a.Errorf("the run ended with %v", r.err)
		}
	})
}

func TestLockoutShowsWithoutTheKey(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		a.cluster.SetUser("root", "p")
		r := a.start(Config{})
		a.expectAll()
		a.cluster.Deny(true)
		<-r.ended
		if s := a.verify(a.repo)[0]; !s.LockedOut() {
			a.Errorf("the run ended with %v, and the chain does not record it", r.err)
		}
	})
}

func TestLostHistoryIsDetectedAfterARestart(t *testing.T) {
	inBucket(t, func(a *archiveTest) {
		a.write(5)
		r := a.start(Config{})
		a.expectAll()
		r.end(a.T)
		a.cluster.Restore(3)
		for range 3 {
			r = a.start(Config{Keep: time.Second})
			a.expectAll()
			r.end(a.T)
		}
		if lineages := Lineages(a.heads(a.repo)); len(lineages) != 2 {
			a.Errorf("lineages: %v", lineages)
		}
	})
}

func TestSwitchingEncryptionInADirectory(t *testing.T) {
	dir := backups(t)
	inBucket(t, func(a *archiveTest) {
		a.repo = Directory(dir)
		encrypted := a.recipients
		for i, encrypt := range []bool{false, true, true, false} {
			if a.recipients = encrypted; !encrypt {
				a.recipients = encryption.Recipients{}
			}
			r := a.start(Config{Keep: time.Second})
			a.write(60)
			s := a.expectAll()
			r.end(a.T)
			if heads := a.heads(a.repo); s.Archived != encrypt || len(heads) != 1 {
				a.Errorf("run %d has left %+v", i, heads)
			}
			if warned := strings.Contains(r.text(), "will not be"); warned != (i == 3) {
				a.Errorf("run %d:\n%s", i, r.text())
			}
			time.Sleep(time.Minute)
		}
	})
}

// TestRandomBucket mixes failures of the bucket, the source and the runs.
func TestRandomBucket(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, 4) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			inBucket(t, func(a *archiveTest) { runRandomBucket(a, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runRandomBucket(a *archiveTest, random *rand.Rand) {
	config := Config{Keep: 3 * time.Minute, chainAge: 5 * time.Minute, Interval: time.Duration(1+random.IntN(10)) * time.Second}
	runs := []*runner{a.start(config)}
	for step := range 40 {
		switch random.IntN(9) {
		case 0:
			a.cluster.Cut()
		case 1:
			a.cluster.Stop(true)
			time.Sleep(time.Duration(random.IntN(90)) * time.Second)
			a.cluster.Stop(false)
		case 2:
			a.cluster.Compact(int64(len(a.cluster.History())) + 1)
		case 3:
			faults := rand.New(rand.NewPCG(random.Uint64(), 0))
			a.bucket.Fail(func(string, string) error {
				if faults.IntN(4) == 0 {
					return objstore.ErrUnreachable
				}
				return nil
			})
		case 4:
			runs = append(runs, a.start(config))
		case 5:
			runs[0].stop()
			<-runs[0].ended
			runs = append(runs[1:], a.start(config))
		case 6:
			a.cluster.SetUser("u"+strconv.Itoa(random.IntN(3)), strings.Repeat("p", random.IntN(3)))
		default:
			a.write(1 + random.IntN(20))
		}
		if step%8 == 7 {
			a.bucket.Fail(nil)
			time.Sleep(2 * settled)
			a.expectAll()
			for _, s := range a.verify(a.repo) {
				if s.Damage != nil {
					a.Fatalf("step %d: %s: %v", step, s.Name, s.Damage)
				}
			}
		}
	}
}
