package backup

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/internal/backup/source"
	"github.com/quorumkv/quorumkv/internal/dev/fakesnapshot"
	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// TestRandom lets everything happen to a backup that can, in random order, and compares it with the histories that the cluster
// has had: every chain is part of one of them, as far as Examine says that it can be restored; and whenever a run has had the time,
// the newest chain has all of the newest history.
func TestRandom(t *testing.T) {
	seeds, retired := testkit.Size(2, 8), 0
	for seed := range testkit.FixedSeeds(t, seeds) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			folder := backups(t)
			synctest.Test(t, func(t *testing.T) {
				m := &model{
					random: rand.New(rand.NewPCG(seed, 0)), cluster: sample.NewCluster(7), folder: folder,
				}
				defer func() {
					if t.Failed() {
						for _, r := range m.runs {
							r.stop()
							<-r.ended
							m.note("the log of a run, which ended with %v:\n%s", r.err, r.text())
						}
						t.Log(strings.Join(m.story, "\n"))
					}
				}()
				m.cluster.Put("first", "", 0)
				m.start(t)
				for range 60 {
					m.step(t)
				}
				m.end(t)
				retired += m.retired
			})
		})
	}
	t.Logf("%d chains were deleted for their age", retired)
	if !testkit.Replaying() && retired < seeds {
		t.Errorf("only %d chains were ever deleted for their age", retired)
	}
}

type model struct {
	random  *rand.Rand
	cluster *sample.Cluster
	folder  string
	skew    atomic.Int64 // of the clock on the wall, in nanoseconds
	runs    []*runner    // the newest comes last
	retired int          // chains that ended runs have deleted
	former  [][]source.Revision
	story   []string
}

func (m *model) note(format string, args ...any) {
	m.story = append(m.story, time.Now().Format("15:04:05 ")+fmt.Sprintf(format, args...))
}

func (m *model) start(t *testing.T) {
	m.runs = append(m.runs, start(t, m.cluster, Config{
		To: Directory(m.folder), Keep: 10 * time.Minute, chainAge: 20 * time.Minute, now: func() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) },
	}))
}

func (m *model) step(t *testing.T) {
	switch n := m.random.IntN(20); n {
	case 0:
		m.note("the member is lost")
		m.cluster.Cut()
	case 1:
		down := time.Duration(m.random.IntN(200)) * time.Second
		m.note("the cluster is down for %v", down)
		m.cluster.Stop(true)
		time.Sleep(down)
		m.cluster.Stop(false)
	case 2:
		now := int64(len(m.cluster.History())) + 1
		to := 1 + m.random.Int64N(now)
		m.note("restored from revision %d to %d", now, to)
		m.former = append(m.former, m.cluster.History())
		m.cluster.Restore(to)
	case 3:
		to := 1 + m.random.Int64N(int64(len(m.cluster.History()))+1)
		m.note("compacted at %d", to)
		m.cluster.Compact(to)
	case 4:
		skew := m.skew.Add(int64(time.Duration(m.random.IntN(200)-100) * time.Hour))
		m.note("the clock is off by %v", time.Duration(skew))
	case 5:
		m.note("a second run")
		m.start(t)
	case 6, 7:
		m.note("a new run")
		m.end(t)
		m.start(t)
	case 8:
		m.end(t)
		m.harm(t)
		m.start(t)
	case 9:
		long := time.Duration(m.random.IntN(60)) * time.Minute
		m.note("%v pass", long)
		time.Sleep(long)
	case 10:
		if m.random.IntN(2) == 0 {
			m.note("the next snapshot is damaged")
			m.cluster.RotSnapshot()
			break
		}
		n := m.random.IntN(3)
		m.note("the next snapshot is cut off after %d messages", n)
		m.cluster.CutSnapshot(n)
	case 11, 12:
		m.changeUsers()
	default:
		n := 1 + m.random.IntN(30)
		m.note("%d writes", n)
		for range n {
			m.cluster.Put("k"+strconv.Itoa(m.random.IntN(9)), strconv.FormatUint(m.random.Uint64(), 36), m.random.Int64N(4))
			time.Sleep(time.Duration(m.random.IntN(3000)) * time.Millisecond)
		}
	}
	m.check(t, m.random.IntN(3) == 0)
}

// changeUsers adds users, changes passwords, deletes users and toggles authentication.
func (m *model) changeUsers() {
	for range 1 + m.random.IntN(5) {
		name, password := "u"+strconv.Itoa(m.random.IntN(3)), strings.Repeat("p", m.random.IntN(3))
		if m.random.IntN(4) == 0 {
			m.note("authentication is toggled")
			m.cluster.EnableAuth(!m.cluster.Auth().Enabled)
		} else {
			m.note("%s gets the password %q", name, password)
			m.cluster.SetUser(name, password)
		}
		time.Sleep(time.Duration(m.random.IntN(1500)) * time.Millisecond)
	}
}

// end ends all runs.
func (m *model) end(t *testing.T) {
	for _, r := range m.runs {
		r.end(t)
		m.retired += strings.Count(r.text(), "is deleted: it ended")
	}
	m.runs = nil
}

// harm does something to the newest file of a chain, or to any file.
func (m *model) harm(t *testing.T) {
	files, err := filepath.Glob(filepath.Join(m.folder, "*", "*"))
	if err != nil || len(files) == 0 {
		return
	}
	path := files[m.random.IntN(len(files))]
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	switch {
	case m.random.IntN(2) == 0:
		m.note("%s is deleted", path)
		err = os.Remove(path)
	case filepath.Base(path) == chain.BaseName && m.random.IntN(2) == 0:
		m.note("%s is of a damaged member", path)
		rotten := fakesnapshot.New()
		rotten.Rot()
		err = rotten.Write(path)
	case strings.HasSuffix(path, ".revs"):
		m.note("%s ends with half a record", path)
		var half []byte
		if half, err = (chain.Record{}).Append(nil); err == nil {
			err = appendTo(path, half[:len(half)/2])
		}
	case info.Size() > 0:
		at := m.random.IntN(int(info.Size()))
		m.note("%s is damaged at %d", path, at)
		damage(t, path, at)
	}
	if err != nil {
		t.Fatal(err)
	}
}

func appendTo(path string, b []byte) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	defer f.Close()
	_, err = f.Write(b)
	return err
}

// check compares every chain with the histories. With all, the newest run gets the time to have everything.
func (m *model) check(t *testing.T, all bool) {
	if all {
		time.Sleep(settled)
		if t.Failed() {
			return
		}
		s := expectAll(t, m.folder, m.cluster)
		if got, want := s.Journal.ChooseAuth(s.Last, chain.Limits{}), m.cluster.Auth(); got.Auth == nil || got.Unsaved != nil ||
			fmt.Sprint(*got.Auth) != fmt.Sprint(want) {
			t.Errorf("%s has the users %+v, want %+v", s.Name, got.Auth, want)
		}
		m.note("%s has all up to revision %d", s.Name, s.Last)
	}
	synctest.Wait()
	states, err := examine(t.Context(), Directory(m.folder))
	if err != nil {
		t.Error(err)
		return
	}
	if len(states) == 0 {
		return // the first one has not begun
	}
	rebuild(t, m.folder, states[m.random.IntN(len(states))])
	for _, s := range states {
		if s.Snapshot == 0 {
			continue
		}
		restored := restore(t, m.folder, s)
		known := isPart(restored, m.cluster.History())
		for _, former := range m.former {
			known = known || isPart(restored, former)
		}
		if !known {
			t.Errorf("%s is part of no history", s.Name)
		}
	}
}
