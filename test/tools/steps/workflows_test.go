package main

import (
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../../"

// forPeople are the targets that test nothing, or only a part of what other targets test.
var forPeople = strings.Fields("help run clean docs generate manifests quick e2e presubmit stress sim release-tests release-results")

// words returns the words that the first group of a pattern matches anywhere in a text.
func words(pattern, text string) (found []string) {
	for _, match := range regexp.MustCompile("(?m)"+pattern).FindAllStringSubmatch(text, -1) {
		found = append(found, strings.Fields(match[1])...)
	}
	return found
}

func workflowTargets(t *testing.T, name string) []string {
	return words(`^ +- (?:run: make )?([a-z0-9-]+)(?: |$)`, read(t, root+".github/workflows/"+name+".yml"))
}

func TestEveryTargetIsInAWorkflow(t *testing.T) {
	makefile := read(t, root+"Makefile")
	run := workflowTargets(t, "change")
	for _, step := range words(`^(?:FIRST|SECOND)_STAGE +:= (.*)`, makefile) {
		if !slices.Contains(run, step) {
			t.Errorf(".ci/run has the step %s, and change.yml does not", step)
		}
	}
	run = slices.Concat(run, words(`^TEST_STEPS +:= (.*)`, makefile),
		workflowTargets(t, "nightly"), workflowTargets(t, "weekly"), workflowTargets(t, "govulncheck"))
	for i := 0; i < len(run); i++ { // adds the prerequisites
		run = append(run, words(`^`+run[i]+`:([a-z0-9 -]*)(?:#|$)`, makefile)...)
	}
	targets := words(`^([a-z0-9-]+):`, makefile)
	if len(targets) < 40 {
		t.Fatalf("found only the targets %v", targets)
	}
	for _, target := range targets {
		if !slices.Contains(run, target) && !slices.Contains(forPeople, target) {
			t.Errorf("no workflow runs make %s", target)
		}
	}
}

func releaseSuites(t *testing.T) []string {
	return words(`^RELEASE_SUITES +[:+]= (.*)`, read(t, root+"Makefile"))
}

// make succeeds without running anything for a phony target that has no rule, and for a name that is an existing directory.
func TestReleaseSuitesArePhonyTargets(t *testing.T) {
	makefile := read(t, root+"Makefile")
	described, phony := words(`^([a-z0-9-]+):.*## `, makefile), words(`^\.PHONY:((?:.*\\\n)*.*)`, makefile)
	for _, suite := range releaseSuites(t) {
		if !slices.Contains(described, suite) || !slices.Contains(phony, suite) {
			t.Errorf("the suite %s is not a phony target that make help lists", suite)
		}
	}
}

// A time limit fails only if its environment variable is set. make time-limits sets it for the product's module and for the module test,
// but does not reach the modules below test.
func TestEveryTimeLimitIsEnforced(t *testing.T) {
	enforcing := words(`^([a-z0-9-]+): export QUORUMKV_TIME_LIMITS := 1$`, read(t, root+"Makefile"))
	release, modules := releaseSuites(t), os.DirFS(root+"test")
	targets := map[string]bool{"time-limits": true}
	err := fs.WalkDir(modules, ".", func(file string, _ fs.DirEntry, err error) error {
		top, _, _ := strings.Cut(file, "/")
		_, notAModule := fs.Stat(modules, top+"/go.mod")
		if notAModule == nil && strings.HasSuffix(file, ".go") && strings.Contains(read(t, root+"test/"+file), "/timelimit\"\n") {
			targets[top] = true
		}
		return err
	})
	if err != nil || !targets["kubernetes"] {
		t.Fatalf("found time limits for %v: %v", targets, err)
	}
	for target := range targets {
		if !slices.Contains(enforcing, target) {
			t.Errorf("make %s does not enforce its time limits", target)
		}
		if !slices.Contains(release, target) {
			t.Errorf("a release does not require make %s", target)
		}
	}
}
