package server

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/server/internal/testhook"
)

// These tests are not parallel, because a forked shell would hold the locks of another test's member for a moment.

const sharesFiles = "shares files with another one"

// site is a directory with a member's data directory "live", and whatever a test puts beside it.
type site struct {
	t    *testing.T
	root string
	live Config
}

// newSite leaves a stopped member that has the key "first". walDir is relative to the site.
func newSite(t *testing.T, nested bool, walDir string) site {
	root, err := filepath.EvalSymlinks(t.TempDir())
	testkit.Must(t, err)
	s := site{t: t, root: filepath.Join(root, "it's [here]"), live: anyPort(t)}
	s.live.DataDir, s.live.EtcdLayout, s.live.DiskBallastBytes = filepath.Join(s.root, "live"), nested, -1
	if walDir != "" {
		s.live.WALDir = filepath.Join(s.root, walDir)
	}
	s.write(s.live, "first")
	return s
}

func (s site) sh(command string) string {
	s.t.Helper()
	sh := exec.CommandContext(s.t.Context(), "sh", "-c", command)
	sh.Dir = s.root
	output, err := sh.CombinedOutput()
	if err != nil {
		s.t.Fatalf("%s: %v: %s", command, err, output)
	}
	return string(output)
}

// at returns the member's flags with another --data-dir.
func (s site) at(name string) Config {
	cfg := s.live
	cfg.DataDir = filepath.Join(s.root, name)
	return cfg
}

// run uses small WAL segments, which are quick to create, copy and compare.
func (s site) run(cfg Config) *running {
	s.t.Helper()
	server, err := Open(testhook.With(s.t.Context(), testhook.Hooks{SegmentBytes: 64 << 10}), cfg, nil)
	testkit.Must(s.t, err)
	r := runOpened(s.t, server)
	r.ready(s.t)
	return r
}

// write starts a member, expects keys, puts another one, and stops the member.
func (s site) write(cfg Config, key string, expected ...string) {
	s.t.Helper()
	r := s.run(cfg)
	for _, key := range expected {
		expectKeys(s.t, r, key, 1)
	}
	put(s.t, r.client(s.t), key, "v")
	mustStop(s.t, r)
}

// digest describes the names and contents of the files below a directory, and follows links.
func (s site) digest(name string) string {
	entries, err := os.ReadDir(filepath.Join(s.root, name))
	if err != nil {
		content, err := os.ReadFile(filepath.Join(s.root, name))
		testkit.Must(s.t, err)
		return fmt.Sprintf("%s %x\n", name, sha256.Sum256(content))
	}
	var all strings.Builder
	for _, entry := range entries {
		all.WriteString(s.digest(filepath.Join(name, entry.Name())))
	}
	return all.String()
}

// refused expects a start to fail without changing anything below dir, and returns the error text.
func (s site) refused(cfg Config, text, dir string) string {
	s.t.Helper()
	before := s.digest(dir)
	server, err := Open(s.t.Context(), cfg, nil)
	if err == nil {
		_ = server.Close()
	}
	if err == nil || !strings.Contains(err.Error(), text) {
		s.t.Fatalf("got %v, want a refusal with %q", err, text)
	}
	if after := s.digest(dir); after != before {
		s.t.Fatalf("the refused start changed\n%sto\n%s", before, after)
	}
	return err.Error()
}

// follow runs the command of a refusal that begins with this program.
func (s site) follow(refusal, program string) {
	s.t.Helper()
	command := regexp.MustCompile("`(" + program + " [^`]+)`").FindStringSubmatch(refusal)
	if command == nil {
		s.t.Fatalf("no command %s in: %s", program, refusal)
	}
	s.sh(command[1])
}

func TestCopyThatSharesFilesIsRefused(t *testing.T) {
	for name, tc := range map[string]struct {
		nested       bool
		walDir       string
		copying      string
		separateFlag string
	}{
		"wal-dir":               {walDir: "disk", copying: "cp -a live copy"},
		"wal-dir, nested":       {nested: true, walDir: "disk", copying: "cp -a live copy"},
		"wal-dir of the source": {nested: true, walDir: "live/wal", copying: "cp -a live copy", separateFlag: "copy.separate/wal"},
		"absolute link":         {copying: `mv live/wal disk && ln -s "$PWD/disk" live/wal && cp -a live copy`},
		"relative link":         {copying: "mv live/wal disk && ln -s ../disk live/wal && cp -a live copy"},
		"state":                 {copying: "mv live/state disk && ln -s ../disk live/state && cp -a live copy"},
		"member":                {nested: true, copying: "mv live/member disk && ln -s ../disk live/member && cp -a live copy"},
		"hard links":            {copying: "cp -al live copy"},
		"during a forced new cluster": {
			nested: true, copying: `cp -a live copy && mkdir copy/member/quorumkv.new &&
				ln -s "$PWD/live/member/quorumkv/wal" copy/member/quorumkv.new/wal`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, tc.nested, tc.walDir)
			s.sh(tc.copying)
			copied := s.at("copy")
			refusal := s.refused(copied, sharesFiles, "live")
			expectReport(t, DryRun(t.Context(), copied), "refuse", sharesFiles)

			s.follow(refusal, "mkdir")
			separate := s.at("copy.separate")
			if separate.WALDir = ""; tc.separateFlag != "" {
				separate.WALDir = filepath.Join(s.root, tc.separateFlag)
			}
			if strings.Contains(refusal, "and no --wal-dir") != (separate.WALDir == "") {
				t.Errorf("wrong flags in: %s", refusal)
			}

			r := s.run(s.live)
			expectRefusal(t, copied, nil, sharesFiles)
			s.sh("find . -name owner -delete") // the locks alone protect a running member
			expectRefusal(t, copied, nil, "another process is using")
			expectReport(t, DryRun(t.Context(), copied), "refuse", "another process is using")
			s.write(separate, "rehearsal", "first")
			expectKeys(t, r, "first", 1)
			expectKeys(t, r, "rehearsal", 0)
		})
	}
}

func TestNewWALIsLockedFromTheFirstStart(t *testing.T) {
	s := site{t: t, root: t.TempDir(), live: anyPort(t)}
	s.live.WALDir = filepath.Join(s.root, "disk")
	s.run(s.live)
	s.sh("mkdir other && touch other/hardstate && ln -s ../disk/\"$(ls disk)\" other/wal && rm -f other/wal/owner")
	expectRefusal(t, s.at("other"), nil, "another process is using")
}

func TestMovedDirectoryStarts(t *testing.T) {
	s := newSite(t, false, "disk")
	s.sh("mv live moved")
	s.write(s.at("moved"), "moved", "first")
	s.sh("ln -s moved alias")
	s.write(s.at("alias"), "alias", "moved")
	s.sh("tar cf backup.tar moved && rm -r moved && mkdir restored && tar xf backup.tar -C restored")
	s.write(s.at("restored/moved"), "restored", "alias")

	// A move that leaves the old directory in place needs the operator's word, and then protects the new directory.
	s.sh("cp -a restored/moved new")
	s.follow(s.refused(s.at("new"), sharesFiles, "disk"), "rm")
	s.write(s.at("new"), "new", "restored")
	s.refused(s.at("restored/moved"), sharesFiles, "disk")

	// The link of a copy whose WAL was copied too still leads to the original's WAL, until the start corrects it.
	s.sh("cp -a new copy && cp -a disk disk2")
	r := s.run(s.at("new"))
	copied := s.at("copy")
	copied.WALDir = filepath.Join(s.root, "disk2")
	s.write(copied, "rehearsal", "new")
	expectKeys(t, r, "rehearsal", 0)
}

func TestForceNewClusterOnACopy(t *testing.T) {
	s := newSite(t, true, "disk")
	s.sh("cp -a live copy && mkdir linked && ln -s ../live/member linked/member")
	copied, linked := s.at("copy"), s.at("linked")
	copied.ForceNewCluster, linked.ForceNewCluster = true, true
	s.refused(linked, sharesFiles, "live")

	r := s.run(s.live)
	expectRefusal(t, copied, nil, "another process is using")
	mustStop(t, r)

	s.sh("rm -r copy && cp -a live copy")
	before := s.digest("live")
	s.write(copied, "rehearsal", "first") // it only reads the shared WAL
	if after := s.digest("live"); after != before {
		t.Errorf("the original changed from\n%sto\n%s", before, after)
	}
}

func TestWALOfAnotherMemberIsRefused(t *testing.T) {
	s := newSite(t, false, "disk")
	other := s.at("other")
	s.write(other, "other") // the same --wal-dir is fine, because each member has a subdirectory
	s.sh(`mv other/wal own && ln -s "$(readlink live/wal)" other/wal && mv live hidden`)
	s.refused(other, "has the WAL of another member", "disk")
	s.sh("rm other/wal && mv own other/wal")
	s.write(other, "again", "other")
}

// Without a record, as after release 0.4.0, only the files can show that a copy is outdated.
func TestOutdatedCopyWritesNothingIntoTheWAL(t *testing.T) {
	s := newSite(t, false, "disk")
	s.sh("cp -a live copy")
	s.write(s.live, "second")
	s.sh("rm -f live/wal/owner")
	s.refused(s.at("copy"), "the hard state file is outdated", "disk")

	// The WAL of a forced cluster starts after its state, so a member without that state cannot start.
	forced := s.live
	forced.ForceNewCluster = true
	s.write(forced, "third", "second")
	s.sh("rm -f live/member/quorumkv/wal/owner && cp -a live stateless && rm -r stateless/member/quorumkv/state")
	s.refused(s.at("stateless"), "there is no other member to fetch a snapshot", "disk")
}

func TestStartSurvivesAFailureToRecordTheOwner(t *testing.T) {
	s := newSite(t, false, "disk")
	s.sh("rm live/wal/owner && mkdir -p live/wal/owner/obstacle")
	s.write(s.live, "second", "first")

	// A crash has left a part of the temporary file.
	s.sh("rm -r live/wal/owner && echo Quorum >live/wal/owner.tmp")
	s.write(s.live, "third", "second")
	s.sh("test ! -e live/wal/owner.tmp && cp -a live copy")
	s.refused(s.at("copy"), sharesFiles, "live")
}
