package cluster

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// PreviousRelease is the commit of the latest release, 0.5.0, which is the only earlier build that the tests run. Fixtures hold the data
// of older releases.
const PreviousRelease = "6487ac05"

// ErrNoHistory says that the checkout lacks the commit that was asked for, as a shallow clone does.
var ErrNoHistory = errors.New("the git history here has no commit")

// Release is the two programs as they were at a commit.
type Release struct {
	Server    Program
	Quorumctl string
}

// Released builds the programs of a commit with the dependencies that they had. They stay in the user's cache directory.
func Released(commit string) (Release, error) {
	root, err := moduleRoot()
	if err != nil {
		return Release{}, err
	}
	repository := filepath.Dir(root)
	if err := exec.Command("git", "-C", repository, "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		return Release{}, fmt.Errorf("%w %s", ErrNoHistory, commit)
	}
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "quorumkv-test", "released", commit)
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return Release{}, err
	}
	lock, err := lockFile(filepath.Join(dir, "lock"), unix.LOCK_EX)
	if err != nil {
		return Release{}, err
	}
	defer lock.Close()

	bin := filepath.Join(dir, "bin")
	r := Release{Server: Program{Name: "quorumkv", Path: filepath.Join(bin, "quorumkv")}, Quorumctl: filepath.Join(bin, "quorumctl")}
	if _, err := os.Stat(bin); err == nil {
		return r, nil
	}
	if err := buildAt(repository, commit, dir, bin); err != nil {
		return Release{}, fmt.Errorf("build the programs of %s: %w", commit, err)
	}
	return r, nil
}

// buildAt makes bin in one step, so that an interrupted build leaves none.
func buildAt(repository, commit, dir, bin string) error {
	source, err := os.MkdirTemp(dir, "source")
	if err != nil {
		return err
	}
	defer os.RemoveAll(source)
	for _, args := range [][]string{
		{"git", "-C", repository, "archive", "--output", filepath.Join(source, "all.tar"), commit},
		{"tar", "-xf", "all.tar"},
		{"go", "build", "-trimpath", "-o", "bin/", "./cmd/quorumkv", "./cmd/quorumctl"},
	} {
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = source
		cmd.Env = append(os.Environ(), "CGO_ENABLED=0")
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("%s: %w\n%s", cmd, err, out)
		}
	}
	return os.Rename(filepath.Join(source, "bin"), bin)
}
