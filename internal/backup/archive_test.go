package backup

import (
	"bytes"
	"errors"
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

	"github.com/quorumkv/quorumkv/internal/backup/archive"
	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

func failAll(err error) func(string, string) error { return func(string, string) error { return err } }

// TestEveryStateOfABucket examines the bucket as a crash after each request would leave it, through new chains and retention.
func TestEveryStateOfABucket(t *testing.T) {
	inBucket(t, func(a *backupTest) {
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
	inBucket(t, func(a *backupTest) {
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

func TestFullBufferStopsReading(t *testing.T) {
	inBucket(t, func(a *backupTest) {
		a.start(Config{})
		a.expectAll()
		a.bucket.Fail(failAll(objstore.ErrUnreachable))
		const valueBytes = 1 << 20
		random := rand.NewChaCha8([32]byte{})
		for range 2*archive.SegmentBytes/valueBytes + 2 {
			value := make([]byte, valueBytes) // that cannot be compressed
			_, _ = random.Read(value)
			a.cluster.Put("large", string(value), 0)
		}
		time.Sleep(settled)
		a.bucket.Fail(nil)
		time.Sleep(settled)
		synctest.Wait()
		for name, content := range a.bucket.Objects() {
			if len(content) > archive.SegmentBytes+2*valueBytes {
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
			inBucket(t, func(a *backupTest) {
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

// Each day adds a chain, and so can a restart, and some chains outlive the retention period together.
func TestRetentionKeepsUpWithRestarts(t *testing.T) {
	inBucket(t, func(a *backupTest) {
		const keep = 10 * time.Minute
		restart := func(pause time.Duration) {
			a.newKey() // so that the chain is not continued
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
		inBucket(t, func(a *backupTest) {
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
	inBucket(t, func(a *backupTest) {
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
	everywhere(t, func(a *backupTest) {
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

func TestSwitchingEncryptionInADirectory(t *testing.T) {
	in(t, destinations[1:2], func(a *backupTest) {
		encrypted := a.recipients
		for i, encrypt := range []bool{false, true, true} {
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
			time.Sleep(time.Minute)
		}
	})
}

// TestRandomBucket mixes failures of the bucket, the source and the runs.
func TestRandomBucket(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, 4) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			inBucket(t, func(a *backupTest) { runRandomBucket(a, rand.New(rand.NewPCG(seed, 0))) })
		})
	}
}

func runRandomBucket(a *backupTest, random *rand.Rand) {
	config := Config{Keep: 3 * time.Minute, chainAge: 5 * time.Minute, Interval: time.Duration(1+random.IntN(10)) * time.Second}
	runs := []process{a.start(config)}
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
