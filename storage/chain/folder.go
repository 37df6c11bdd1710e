package chain

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Names in the folder of a chain.
const (
	BaseName     = "base.db"
	CompleteName = "complete"
	revsSuffix   = ".revs"
	revsDigits   = 8
)

const beganLayout = "20060102T150405Z"

// Chain is a snapshot and what follows it, in the folder of its name.
type Chain struct {
	Name      string
	Began     time.Time // when the snapshot began to arrive; later chains have later times, whatever the clock said
	ClusterID uint64
}

// New returns a chain of its name.
func New(began time.Time, clusterID uint64) Chain {
	began = began.UTC().Truncate(time.Second)
	return Chain{fmt.Sprintf("%s-%x", began.Format(beganLayout), clusterID), began, clusterID}
}

// Parse returns the chain that the name of a folder means.
func Parse(name string) (c Chain, ok bool) {
	began, cluster, _ := strings.Cut(name, "-")
	t, _ := time.Parse(beganLayout, began) // a part that cannot be parsed gives another name
	id, _ := strconv.ParseUint(cluster, 16, 64)
	if c = New(t, id); c.Name != name {
		return Chain{}, false
	}
	return c, true
}

// List returns the chains in a folder of backups, the oldest first. Whatever else is there is left out.
func List(fsys fs.FS) (all []Chain, err error) {
	entries, err := fs.ReadDir(fsys, ".") // sorted by name, which begins with the time
	for _, e := range entries {
		if c, ok := Parse(e.Name()); ok && e.IsDir() {
			all = append(all, c)
		}
	}
	return all, err
}

// RevsName is the name of a file of revisions. Numbers begin at 1.
func RevsName(number int) string { return fmt.Sprintf("%0*d%s", revsDigits, number, revsSuffix) }

// Files returns the numbers of the files of revisions, in order.
func (c Chain) Files(fsys fs.FS) ([]int, error) {
	entries, err := fs.ReadDir(fsys, c.Name)
	if err != nil {
		return nil, err
	}
	var numbers []int
	for _, e := range entries {
		if n, err := strconv.Atoi(strings.TrimSuffix(e.Name(), revsSuffix)); err == nil && RevsName(n) == e.Name() {
			numbers = append(numbers, n)
		}
	}
	slices.Sort(numbers)
	return numbers, nil
}

// Mark is what the file complete says: at Time, the source had nothing newer than Revision.
type Mark struct {
	Revision int64
	Time     time.Time
}

const markLayout = "2006-01-02T15:04:05.000Z07:00"

func (m Mark) String() string {
	return fmt.Sprintf("%d %s\n", m.Revision, m.Time.UTC().Format(markLayout))
}

// Complete reads the mark of a chain. ok is false if there is none: the snapshot is not whole, or nothing is known about it.
func (c Chain) Complete(fsys fs.FS) (m Mark, ok bool, err error) {
	text, err := fs.ReadFile(fsys, path.Join(c.Name, CompleteName))
	if errors.Is(err, fs.ErrNotExist) {
		return m, false, nil
	}
	if err != nil {
		return m, false, err
	}
	revision, at, _ := strings.Cut(strings.TrimSpace(string(text)), " ")
	if m.Revision, err = strconv.ParseInt(revision, 10, 64); err == nil {
		m.Time, err = time.Parse(markLayout, at)
	}
	if err != nil || m.Revision < 1 {
		return m, false, fmt.Errorf("%s/%s: %q: %w", c.Name, CompleteName, text, ErrDamaged)
	}
	return m, true, nil
}
