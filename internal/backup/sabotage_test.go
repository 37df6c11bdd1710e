package backup

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"path"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// TestSabotage deletes, replaces and withholds objects, restarts the process and swaps the source. After each step, every chain that the
// status calls restorable must restore to a history that the source has had, and retention must have kept each lost history.
func TestSabotage(t *testing.T) {
	for seed := range testkit.FixedSeeds(t, testkit.Size(1, 2)) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			everywhere(t, func(a *backupTest) {
				s := &saboteur{backupTest: a, random: rand.New(rand.NewPCG(seed, 0))}
				s.restart()
				s.recover()
				defer func() {
					if a.Failed() {
						a.Log(s.log + s.p.text())
					}
				}()
				for _, n := range s.random.Perm(testkit.Size(10, 20)) {
					if s.step(n % 10); a.Failed() {
						return
					}
				}
				s.p.kill()
				s.restart()
				s.recover()
			})
		})
	}
}

type saboteur struct {
	*backupTest
	random *rand.Rand
	p      process
	key    int
	log    string   // of the earlier processes
	last   []string // chains that are the last of a lost history
}

func (s *saboteur) restart() {
	if s.p.runner != nil {
		s.log += s.p.text() + "\nrestart\n"
	}
	s.p = s.start(Config{
		Keep: time.Minute, chainAge: 4 * time.Minute, Interval: time.Duration(1+s.random.IntN(10)) * time.Second,
		HistoryKey: []byte{byte(s.key)},
	})
}

// recover expects the backup to be complete two minutes after the last step.
func (s *saboteur) recover() State {
	s.Helper()
	time.Sleep(2*time.Minute - settled)
	return s.expectAll()
}

// heal is recover for damage that only a restart finds.
func (s *saboteur) heal() State {
	s.Helper()
	s.p.end(s.T)
	s.restart()
	return s.recover()
}

func (s *saboteur) pick(pattern string) string {
	names := s.objects(pattern)
	if len(names) == 0 {
		return ""
	}
	return names[max(s.random.IntN(len(names)), s.random.IntN(len(names)))]
}

func (s *saboteur) step(action int) {
	name, other := s.pick("*"), s.pick("*")
	s.p.note(fmt.Sprintf("%s: action %d on %s and %s", time.Now().Format(time.TimeOnly), action, name, other))
	switch {
	case name == "":
	case action == 0:
		s.spoil(name)
		s.delete(name)
	case action == 1:
		s.spoil(name)
		s.flip(name)
	case action == 2:
		s.spoil(name)
		s.put(name, s.read(other))
	case action == 3 && !s.isPlain(): // the files of a plain chain are not read through the store
		l := &link{Store: s.repo.Store}
		withhold := func(op, object string) error {
			if op == "read" && object == name {
				return fs.ErrNotExist
			}
			return nil
		}
		l.fail(withhold)
		s.p.fail(withhold)
		s.write(s.random.IntN(100))
		synctest.Wait()
		s.verify(Repository{l, s.repo.Dir})
		s.p.fail(nil)
	case action == 3, action == 4:
		s.p.down.Store(true)
		s.write(s.random.IntN(100))
		s.p.down.Store(false)
	case action == 5:
		before := s.heal()
		s.delete(s.newest("base.db*", before))
		if after := s.recover(); after.Name == before.Name {
			s.Error("the chain without a snapshot goes on")
		}
	case action == 6, action == 7:
		s.p.kill()
		s.key += s.random.IntN(4) / 3
		s.write(s.random.IntN(5))
		s.restart()
	case action == 8:
		s.write(1)
		before := s.heal()
		s.p.end(s.T)
		s.last = append(s.last, newestOf(s.verify(s.repo))[0].Name)
		s.swap(1+s.random.Int64N(before.Last-1), 1+s.random.IntN(2*int(before.Last))%40)
		if s.random.IntN(2) == 0 {
			s.cluster.Outrun()
		}
		s.restart()
		s.recover()
	case action == 9:
		s.cluster.SetUser("u"+strconv.Itoa(s.random.IntN(3)), strings.Repeat("p", s.random.IntN(3)))
		s.cluster.Cut()
	}
	synctest.Wait()
	s.verify(s.repo)
	s.write(s.random.IntN(25))
	for _, name := range s.last {
		if !s.has(name) {
			s.Errorf("%s was the last chain of a history, and is deleted", name)
		}
	}
}

func (s *saboteur) newest(pattern string, of State) string {
	for _, name := range s.objects(pattern) {
		if path.Dir(name) == of.Name {
			return name
		}
	}
	s.Fatalf("%s has no %s", of.Name, pattern)
	return ""
}

// spoil notes that the chains can no longer be told apart once an object with their ancestry is harmed.
func (s *saboteur) spoil(name string) {
	if base := path.Base(name); base == chain.CompleteName || base == chain.LineageName || base == "origin" {
		s.last = nil
	}
}
