package backup

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.etcd.io/etcd/api/v3/authpb"
	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"google.golang.org/protobuf/proto"

	"github.com/quorumkv/quorumkv/internal/backup/sample"
	"github.com/quorumkv/quorumkv/storage/chain"
)

// followed is a cluster with the users root and eve, whose backup is running and up to date.
type followed struct {
	*sample.Cluster
	t      *testing.T
	folder string
	run    *runner
}

func withBackup(t *testing.T, test func(*testing.T, *followed)) {
	folder := backups(t)
	synctest.Test(t, func(t *testing.T) {
		f := &followed{Cluster: sample.NewCluster(7), t: t, folder: folder}
		f.SetUser("root", "1")
		f.SetUser("eve", "1")
		f.Put("a", "1", 0)
		f.start()
		test(t, f)
	})
}

func (f *followed) start() {
	f.run = start(f.t, f.Cluster, Config{To: Directory(f.folder), Keep: time.Hour})
	time.Sleep(settled + 50*time.Millisecond) // not at the moment of a check
}

// chain returns the only chain.
func (f *followed) chain() State {
	f.t.Helper()
	synctest.Wait()
	all, err := examine(f.t.Context(), Directory(f.folder))
	if err != nil || len(all) != 1 || all[0].Mark == nil {
		f.t.Fatalf("%+v, %v\n%s", all, err, f.run.text())
	}
	return all[0]
}

// expectUsers checks the users of a restore that ends at the revision last, and whether it reports that it lacks changes.
func (f *followed) expectUsers(last int64, l chain.Limits, want, lacks string) chain.AuthChoice {
	f.t.Helper()
	s := f.chain()
	choice := s.Journal.ChooseAuth(last, l)
	got := "snapshot"
	if choice.Auth != nil {
		got = fmt.Sprint("enabled=", choice.Auth.Enabled)
		for _, row := range choice.Auth.Rows {
			var u authpb.User
			if err := proto.Unmarshal(row.Value, &u); err != nil {
				f.t.Fatal(err)
			}
			got += fmt.Sprintf(" %s:%s", u.Name, u.Password)
		}
	}
	said := AuthLacks(s.Chain, s.Journal, *s.Mark, choice)
	if got != want || (said == "") != (lacks == "") || !strings.Contains(said, lacks) {
		f.t.Errorf("limits %+v: got %q, lacking %q; want %q, lacking %q\n%s", l, got, said, want, lacks, f.run.text())
	}
	return choice
}

// TestUsersAtEachPoint changes users with and without writes in between, and restores every point.
func TestUsersAtEachPoint(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		steps := []struct {
			change func()
			want   string
			at     time.Time
		}{
			{change: func() {}, want: "enabled=false eve:1 root:1"},
			{change: func() { f.EnableAuth(true) }, want: "enabled=true eve:1 root:1"},
			{change: func() { f.SetUser("eve", "") }, want: "enabled=true root:1"},
			{change: func() { f.SetUser("root", "2") }, want: "enabled=true root:2"},
			{change: func() { f.EnableAuth(false) }, want: "enabled=false root:2"},
			{change: func() { f.SetUser("ann", "3"); f.EnableAuth(true) }, want: "enabled=true ann:3 root:2"},
		}
		for i, step := range steps {
			step.change()
			time.Sleep(2 * time.Second)
			f.expectUsers(2, chain.Limits{}, step.want, "")
			steps[i].at = time.Now()
			time.Sleep(2 * time.Second)
		}
		f.Put("b", "1", 0)
		time.Sleep(settled)
		for _, step := range steps {
			if c := f.expectUsers(2, chain.Limits{Time: step.at}, step.want, ""); c.Unordered != nil {
				t.Errorf("%s: %+v", step.want, c.Unordered)
			}
		}
		if c := f.expectUsers(2, chain.Limits{Revision: 2}, steps[0].want, ""); !c.Later {
			t.Error("later changes are not reported")
		}
		f.expectUsers(3, chain.Limits{Revision: 3}, steps[len(steps)-1].want, "")
	})
}

// TestUsersChangeWithWrite: a key that may have been written after a change is never restored without that change.
func TestUsersChangeWithWrite(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		f.SetUser("eve", "")
		f.Put("secret", "1", 0)
		time.Sleep(settled)
		if c := f.expectUsers(3, chain.Limits{Revision: 3}, "enabled=false root:1", ""); c.Unordered == nil || !c.UnorderedIncluded {
			t.Errorf("%+v", c)
		}
	})
}

func TestUsersChangeAroundStop(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		f.SetUser("eve", "")
		f.run.end(t)
		f.expectUsers(2, chain.Limits{}, "enabled=false root:1", "")

		f.SetUser("ann", "1")
		time.Sleep(time.Minute)
		stopped := time.Now()
		time.Sleep(time.Minute)
		f.start()
		f.expectUsers(2, chain.Limits{}, "enabled=false ann:1 root:1", "")
		if c := f.expectUsers(2, chain.Limits{Time: stopped}, "enabled=false root:1", ""); c.Unordered == nil || c.UnorderedIncluded {
			t.Errorf("%+v", c)
		}
	})
}

// TestLockedOut makes changes after which the source rejects the backup.
func TestLockedOut(t *testing.T) {
	for name, tc := range map[string]struct {
		deleteEve, statusDenied bool
		lacks                   string
	}{
		"enable only":          {false, false, ""},
		"deletion":             {true, false, "did not save"},
		"status is denied too": {false, true, "did not save"},
	} {
		t.Run(name, func(t *testing.T) {
			withBackup(t, func(t *testing.T, f *followed) {
				changed := time.Now()
				if tc.deleteEve {
					f.SetUser("eve", "")
				}
				f.EnableAuth(true)
				f.Deny(tc.statusDenied)
				if <-f.run.ended; !errors.Is(f.run.err, rpctypes.ErrPermissionDenied) {
					t.Errorf("the run ended with %v", f.run.err)
				}
				f.expectUsers(2, chain.Limits{}, "enabled=true eve:1 root:1", tc.lacks)
				if mark := f.chain().Mark; mark.Time.After(changed) {
					t.Errorf("complete until %v, after the change at %v", mark.Time, changed)
				}
				if at, ok := f.chain().Journal.Lockout(); !ok || at.Before(changed) {
					t.Errorf("the lockout is recorded: %t, at %v", ok, at)
				}
			})
		})
	}
}

// TestUsersCannotBeSaved: keys are still backed up, but the chain does not claim to be complete.
func TestUsersCannotBeSaved(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		f.RefuseSnapshots(true)
		changed := time.Now()
		f.SetUser("eve", "")
		f.Put("b", "1", 0)
		time.Sleep(5 * time.Minute)
		f.expectUsers(3, chain.Limits{}, "enabled=false eve:1 root:1", "did not save")
		if s := f.chain(); s.Last != 3 || s.Mark.Time.After(changed) || strings.Count(f.run.text(), "cannot save users") != 1 {
			t.Errorf("revision %d, mark %v\n%s", s.Last, s.Mark, f.run.text())
		}
		f.RefuseSnapshots(false)
		time.Sleep(maxAuthRetry + settled)
		f.expectUsers(3, chain.Limits{}, "enabled=false root:1", "")
		if s := f.chain(); time.Since(s.Mark.Time) > 2*markInterval {
			t.Errorf("mark %v", s.Mark)
		}
	})
}

// TestBurstOfUserChanges bounds the snapshots that are downloaded and the space that is used.
func TestBurstOfUserChanges(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		const changes, seconds = 1000, 20
		f.Put("large", strings.Repeat("v", 1<<20), 0)
		for i := range changes {
			f.SetUser(fmt.Sprint("user", i), strings.Repeat("p", 60))
			time.Sleep(seconds * time.Second / changes)
			if i == changes-1 {
				if s := f.chain(); time.Since(s.Mark.Time) > markInterval {
					t.Errorf("the mark stays at %v", s.Mark)
				}
			}
		}
		time.Sleep(settled)
		s := f.chain()
		choice := s.Journal.ChooseAuth(s.Last, chain.Limits{})
		if len(choice.Auth.Rows) != changes+2 || choice.Unsaved != nil || f.Snapshots() > seconds+3 || s.Bytes > 1<<20+400<<10 {
			t.Errorf("%d users, unsaved %v, %d snapshots, %d bytes", len(choice.Auth.Rows), choice.Unsaved, f.Snapshots(), s.Bytes)
		}
	})
}

// TestWithoutJournal continues a chain as builds without a journal left it.
func TestWithoutJournal(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		f.SetUser("eve", "")
		f.Put("b", "1", 0)
		time.Sleep(settled)
		f.run.end(t)
		for _, name := range []string{chain.JournalName(1), chain.LineageName, "origin"} {
			if err := os.Remove(filepath.Join(f.folder, f.chain().Name, name)); err != nil {
				t.Fatal(err)
			}
		}
		f.expectUsers(3, chain.Limits{}, "snapshot", "did not record")
		f.start()
		f.expectUsers(3, chain.Limits{}, "enabled=false root:1", "")
		if gaps := f.chain().Journal.Gaps(); len(gaps) != 1 || gaps[0].First != 3 || gaps[0].Last != 3 || !gaps[0].Unrecorded {
			t.Errorf("%+v", gaps)
		}
	})
}

func TestCorruptJournal(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		name := filepath.Join(f.folder, f.chain().Name, chain.JournalName(1))
		before, err := os.Stat(name)
		if err != nil {
			t.Fatal(err)
		}
		f.SetUser("eve", "")
		time.Sleep(settled)
		f.run.end(t)
		damage(t, name, int(before.Size())+10)
		f.expectUsers(2, chain.Limits{}, "enabled=false eve:1 root:1", "corrupt")
		f.start()
		f.expectUsers(2, chain.Limits{}, "enabled=false root:1", "")
	})
}

func TestSourceWithoutAuthStatus(t *testing.T) {
	folder := backups(t)
	synctest.Test(t, func(t *testing.T) {
		f := &followed{Cluster: sample.NewCluster(7), t: t, folder: folder}
		f.HideAuthStatus()
		f.start()
		f.Put("a", "1", 0)
		time.Sleep(settled)
		expectAll(t, folder, f.Cluster)
		f.expectUsers(2, chain.Limits{}, "snapshot", "etcd 3.4")
		if strings.Count(f.run.text(), "etcd 3.4") != 1 {
			t.Error(f.run.text())
		}
	})
}

// During a takeover, the previous run downloads users into the same directory. Neither run may disturb the other's download.
func TestUsersAreSavedBesideAnotherRun(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		theirs := filepath.Join(f.folder, f.chain().Name, "auth.tmp.part") // the name that release e3aa914e uses
		lock, err := fileutil.TryLockFile(theirs, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer lock.Close()
		f.SetUser("eve", "")
		f.Put("b", "1", 0)
		time.Sleep(settled)
		f.expectUsers(3, chain.Limits{}, "enabled=false root:1", "")
		if text := f.run.text(); strings.Contains(text, "cannot save users") {
			t.Errorf("the download was disturbed:\n%s", text)
		}
		if got := f.temporaryFiles(); !slices.Equal(got, []string{theirs}) {
			t.Errorf("the temporary files are %q, want only the other run's", got)
		}
	})
}

// The temporary snapshots of crashed runs have password hashes, and must not stay.
func TestSnapshotsOfCrashedRunsAreRemoved(t *testing.T) {
	withBackup(t, func(t *testing.T, f *followed) {
		dir := filepath.Join(f.folder, f.chain().Name)
		f.run.end(t)
		for _, name := range []string{"auth.tmp", "auth.tmp.part", "auth.tmp-CRASHED", "auth.tmp-CRASHED.part"} {
			if err := os.WriteFile(filepath.Join(dir, name), []byte("hashes"), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		f.start()
		if got := f.temporaryFiles(); len(got) > 0 {
			t.Errorf("%q are left", got)
		}
	})
}

func (f *followed) temporaryFiles() []string {
	f.t.Helper()
	files, err := filepath.Glob(filepath.Join(f.folder, f.chain().Name, "*.tmp*"))
	if err != nil {
		f.t.Fatal(err)
	}
	return files
}
