package takeover

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/storage/datadir"
)

func withWALDir(t *testing.T, dataDir, walDir string) *preparation {
	p, err := newPreparation(Config{
		Files: env.Dir(dataDir), DataDir: dataDir, WALDir: walDir, Rand: rand.New(rand.NewPCG(1, 1)), Logger: hclog.NewNullLogger(),
	}, datadir.Nested)
	testkit.Must(t, err)
	return p
}

func shell(t *testing.T, dir, command string) {
	t.Helper()
	sh := exec.CommandContext(t.Context(), "sh", "-c", command)
	sh.Dir = dir
	if output, err := sh.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v: %s", command, err, output)
	}
}

// In each case the directory "copy" must end up with a WAL of its own, and the original must keep its WAL.
func TestCopiedDataDirectory(t *testing.T) {
	const link = "/member/quorumkv/wal"
	for name, tc := range map[string]struct {
		walDir, copying, newWALDir string
		remedy                     bool
	}{
		"WAL inside, without the flag": {"d/wal", "cp -a d copy", "", false},
		"absolute link of an earlier release": {
			"d/wal", `ln -sfn "$PWD"/d/wal/quorumkv-* d` + link + " && cp -a d copy", "copy/wal", false,
		},
		"WAL copied too": {"disk", "cp -a d copy && cp -a disk other", "other", false},
		"WAL not copied": {"disk", "cp -a d copy", "other", true},
	} {
		t.Run(name, func(t *testing.T) {
			root := t.TempDir()
			shell(t, root, "mkdir -p d/member/quorumkv")
			testkit.Must(t, withWALDir(t, root+"/d", root+"/"+tc.walDir).disk.member(datadir.Member).MkdirAll(datadir.WAL))
			shell(t, root, "echo entries >d"+link+"/1.log && "+tc.copying)
			if tc.newWALDir != "" {
				p := withWALDir(t, root+"/copy", root+"/"+tc.newWALDir)
				if err := p.checkWALDir(datadir.Member); tc.remedy && err != nil {
					shell(t, root, err.Error()[strings.Index(err.Error(), "mkdir"):])
				} else if tc.remedy || err != nil {
					t.Fatalf("got %v, want a remedy: %t", err, tc.remedy)
				}
				testkit.Must(t, p.checkWALDir(datadir.Member))
			}
			for _, dir := range []string{"d", "copy"} {
				if content, err := os.ReadFile(filepath.Join(root, dir, link, "1.log")); string(content) != "entries\n" {
					t.Errorf("%s has the WAL %q, error %v", dir, content, err)
				}
			}
			if sameFile(root+"/d"+link, root+"/copy"+link) {
				t.Error("the copy uses the original's WAL")
			}
		})
	}
}

// syncRecorder records the directories that are synced.
type syncRecorder struct {
	env.FS
	synced map[string]bool
}

func (r syncRecorder) SyncDir(dir string) error {
	r.synced[dir] = true
	return r.FS.SyncDir(dir)
}

func TestUseSyncsAMovedWAL(t *testing.T) {
	root := t.TempDir()
	shell(t, root, "mkdir -p d/state new/quorumkv-1 && touch d/identity && ln -s ../old/quorumkv-1 d/wal")
	files := syncRecorder{env.Dir(root + "/d"), map[string]bool{}}
	d, err := Inspect(Config{Files: files, DataDir: root + "/d", WALDir: root + "/new", Logger: hclog.NewNullLogger()})
	testkit.Must(t, err)
	testkit.Must(t, d.Use())
	if !files.synced[datadir.WAL] || !files.synced[datadir.State] {
		t.Errorf("synced only %v", files.synced)
	}
}

// The flags decide where the WAL of a new member is, whatever an operator or an interrupted first start has left at its usual place.
func TestPlaceOfANewWAL(t *testing.T) {
	for name, tc := range map[string]struct{ prepare, walDir, want string }{
		"empty directory":               {"mkdir d/wal", "disk", "disk/quorumkv-*"},
		"link":                          {"ln -s ../disk d/wal", "", "disk"},
		"link and the same --wal-dir":   {"ln -s ../disk d/wal", "disk", "disk"},
		"link and another --wal-dir":    {"ln -s ../disk d/wal", "other", ""},
		"interrupted without --wal-dir": {"mkdir d/wal && touch d/creating d/wal/1.log", "disk", "disk/quorumkv-*"},
		"interrupted with --wal-dir":    {"mkdir disk/quorumkv-1 && ln -s ../disk/quorumkv-1 d/wal && touch d/creating", "", "d/wal"},
	} {
		t.Run(name, func(t *testing.T) {
			root, err := filepath.EvalSymlinks(t.TempDir())
			testkit.Must(t, err)
			shell(t, root, "mkdir d disk && "+strings.ReplaceAll(tc.prepare, "creating", datadir.Creating))
			c := Config{Files: env.Dir(root + "/d"), DataDir: root + "/d", Rand: rand.New(rand.NewPCG(1, 1)), Logger: hclog.NewNullLogger()}
			if tc.walDir != "" {
				c.WALDir = filepath.Join(root, tc.walDir)
			}
			d, err := Inspect(c)
			if _, refused := err.(WALDirError); refused && tc.want == "" {
				return
			}
			testkit.Must(t, err)
			testkit.Must(t, d.Use())
			testkit.Must(t, d.Files.MkdirAll(datadir.WAL))
			got, err := filepath.EvalSymlinks(root + "/d/wal")
			if matches, _ := filepath.Match(filepath.Join(root, tc.want), got); err != nil || !matches {
				t.Errorf("the WAL is in %s, want %s: %v", got, tc.want, err)
			}
		})
	}
}
