package planted

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
)

const bugFiles = "test/faults/zoo/bugs/*/*.txt"

// Bugs reads all planted bugs.
func (t Tree) Bugs() ([]Bug, error) {
	names, err := fs.Glob(os.DirFS(string(t)), bugFiles)
	if err != nil {
		return nil, err
	}
	var all []Bug
	for _, name := range names {
		text, err := os.ReadFile(t.Path(name))
		if err != nil {
			return nil, err
		}
		bugs, err := parse(name, string(text))
		if err != nil {
			return nil, err
		}
		for _, b := range bugs {
			if first, err := Find(all, b.Name); err == nil {
				return nil, fmt.Errorf("%s: bug %s is already defined at %s", b.Position, b.Name, first.Position)
			}
			all = append(all, b)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("no planted bugs in %s", t.Path(bugFiles))
	}
	return all, nil
}

// parse reads the bugs of one file. The package comment describes the format.
func parse(file, text string) ([]Bug, error) {
	var bugs []Bug
	emptyLines := 0 // since the last line with content; they are context only if the edit continues
	for i, line := range strings.Split(text, "\n") {
		position := fmt.Sprintf("%s:%d", file, i+1)
		var err error
		switch name, starts := strings.CutPrefix(line, "bug: "); {
		case line == "":
			emptyLines++
			continue
		case line[0] == '#':
			continue
		case starts:
			bugs = append(bugs, Bug{Name: name, Position: position})
		case len(bugs) == 0:
			err = errors.New(`the first line must be "bug: NAME"`)
		case strings.ContainsAny(line[:1], " +-"):
			err = bugs[len(bugs)-1].addToEdit(line, emptyLines)
		default:
			err = bugs[len(bugs)-1].setField(line)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", position, err)
		}
		emptyLines = 0
	}
	for _, b := range bugs {
		if err := b.checkComplete(); err != nil {
			return nil, fmt.Errorf("%s: bug %s: %w", b.Position, b.Name, err)
		}
	}
	return bugs, nil
}

// addToEdit appends empty lines of context, and then one line of a diff, to the bug's last edit.
func (b *Bug) addToEdit(line string, emptyLines int) error {
	if len(b.Edits) == 0 {
		return errors.New(`an edit must start with "file: PATH"`)
	}
	e := &b.Edits[len(b.Edits)-1]
	e.Old += strings.Repeat("\n", emptyLines)
	e.New += strings.Repeat("\n", emptyLines)
	if line[0] != '+' {
		e.Old += line[1:] + "\n"
	}
	if line[0] != '-' {
		e.New += line[1:] + "\n"
	}
	return nil
}

func (b *Bug) setField(line string) error {
	switch key, value, _ := strings.Cut(line, ": "); {
	case key == "what":
		b.What = value
	case key == "detector":
		name, args, _ := strings.Cut(value, " ")
		b.Detector, b.Args = Detector(name), strings.Fields(args)
	case key == "violates":
		b.Violates = append(b.Violates, value)
	case key == "operations" && value == "none":
		b.NoOperations = true
	case key == "scenario":
		b.Scenario = value
	case key == "drawn":
		var err error
		b.Drawn, err = parseDrawn(value)
		return err
	case key == "file":
		b.Edits = append(b.Edits, Edit{File: value})
	default:
		return fmt.Errorf("%q is not a field, and does not start with +, - or a space", line)
	}
	return nil
}

func (b Bug) checkComplete() error {
	var complete bool
	switch b.Detector {
	case Sim:
		complete = len(b.Args) == 0 || b.Seed() > 0
	case Test:
		complete = len(b.Args) == 2
	case Drill:
		complete = len(b.Args) > 0 && len(b.Violates) > 0
	case Lifecycle:
		complete = len(b.Args) == 1 && (b.Args[0] == Server || b.Args[0] == Quorumctl) && len(b.Violates) == 1 && b.Scenario != ""
	}
	switch {
	case !complete:
		return fmt.Errorf("the detector %q is unknown or incomplete; see package test/internal/planted", b.DetectedBy())
	case b.What == "":
		return errors.New(`the "what" line is missing`)
	case len(b.Edits) == 0 || slices.ContainsFunc(b.Edits, func(e Edit) bool { return e.Old == "" || e.Old == e.New }):
		return errors.New("a bug needs edits, and each edit must match lines and change something")
	}
	return nil
}
