package main

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

const root = "../../../"

// forPeople are the targets that test nothing, or only a part of what other targets test.
var forPeople = strings.Fields("help run clean docs generate manifests quick e2e")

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
	for _, step := range append(words(`^FULL_STEPS +:= (.*)`, makefile), "test") {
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
