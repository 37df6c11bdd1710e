package main

import (
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/test/internal/planted"
)

// selection holds the flags that select bugs. An empty field matches every bug.
type selection struct {
	name, files, since, detector string
	drawn                        bool
	fifth                        uint // from 1 to 5
}

// filter returns the selected bugs. An empty result is most likely a typing error, and is accepted only if -fifth or -since is the reason.
func (s selection) filter(tree planted.Tree, bugs []planted.Bug) ([]planted.Bug, error) {
	name, err := regexp.Compile("^(?:" + s.name + ")$")
	if err != nil {
		return nil, fmt.Errorf("-bug: %w", err)
	}
	bugs = slices.DeleteFunc(slices.Clone(bugs), func(b planted.Bug) bool {
		return s.name != "" && !name.MatchString(b.Name) ||
			s.files != "" && !editsAny(b, strings.Split(s.files, ",")) ||
			s.detector != "" && s.detector != string(b.Detector)
	})
	if s.drawn {
		bugs = slices.DeleteFunc(bugs, func(b planted.Bug) bool { return b.Drawn == nil })
	}
	if len(bugs) == 0 {
		return nil, errors.New("no planted bug matches; -list alone shows all bugs")
	}
	if s.fifth > 5 {
		return nil, errors.New("-fifth must be between 1 and 5")
	}
	// A hash of the name keeps a bug in its fifth when others are added.
	bugs = slices.DeleteFunc(bugs, func(b planted.Bug) bool {
		return s.fifth != 0 && uint(crc32.ChecksumIEEE([]byte(b.Name)))%5+1 != s.fifth
	})
	if s.since == "" {
		return bugs, nil
	}
	changed, err := changedFiles(tree, s.since)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(bugs, func(b planted.Bug) bool { return !editsAny(b, changed) }), nil
}

// editsAny reports whether the bug edits one of the paths, or a file below one.
func editsAny(b planted.Bug, paths []string) bool {
	return slices.ContainsFunc(b.Edits, func(e planted.Edit) bool {
		return slices.ContainsFunc(paths, func(p string) bool { return strings.HasPrefix(e.File+"/", path.Clean(p)+"/") })
	})
}

// changedFiles returns the files of the working tree that differ from a revision, including deleted and untracked files.
func changedFiles(tree planted.Tree, revision string) ([]string, error) {
	var files []string
	for _, args := range [][]string{
		{"diff", "--name-only", "--no-renames", "--end-of-options", revision, "--"},
		{"ls-files", "--others", "--exclude-standard"},
	} {
		git := exec.Command("git", args...)
		git.Dir, git.Stderr = string(tree), os.Stderr
		out, err := git.Output()
		if err != nil {
			return nil, fmt.Errorf("git %s: %w", args[0], err)
		}
		files = append(files, strings.Fields(string(out))...)
	}
	return files, nil
}
