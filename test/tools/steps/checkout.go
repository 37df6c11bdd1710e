package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
)

// checkout is the state of the source tree.
type checkout struct {
	Commit string
	Dirty  bool // the files differ from the commit
}

func currentCheckout() (checkout, error) {
	commit, err := git("rev-parse", "HEAD")
	if err != nil {
		return checkout{}, err
	}
	changes, err := git("status", "--porcelain", "--untracked-files=normal")
	return checkout{Commit: commit, Dirty: changes != ""}, err
}

func (c checkout) String() string {
	if c.Dirty {
		return fmt.Sprintf("%.8s-dirty", c.Commit)
	}
	return fmt.Sprintf("%.8s", c.Commit)
}

// commitsSince returns the commits from a revision to HEAD, including both.
func commitsSince(revision string) ([]string, error) {
	first, err := git("rev-parse", "--quiet", "--verify", revision+"^{commit}")
	if err != nil {
		return nil, fmt.Errorf("%q is not a commit of this repository", revision)
	}
	if _, err := git("merge-base", "--is-ancestor", first, "HEAD"); err != nil {
		return nil, fmt.Errorf("%q is not in the history of the current commit", revision)
	}
	later, err := git("rev-list", first+"..HEAD")
	return append(strings.Fields(later), first), err
}

func git(args ...string) (string, error) {
	cmd := exec.Command("git", args...)
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("git %s: %w", strings.Join(args, " "), err)
	}
	return strings.TrimSpace(string(out)), nil
}
