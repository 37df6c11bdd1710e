package raftnode_test

import (
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
)

// play starts a script for a test that needs loops or its own assertions.
func play(t *testing.T, commands string) *script {
	s := &script{requests: map[string]func(){}}
	s.play(t, commands)
	return s
}

// play runs commands of TestScripts that are separated by semicolons or line breaks, and returns their output.
func (s *script) play(t *testing.T, commands string) string {
	t.Helper()
	for line := range strings.FieldsFuncSeq(commands, func(r rune) bool { return r == ';' || r == '\n' }) {
		name, args, err := datadriven.ParseLine(strings.TrimSpace(line))
		if err != nil {
			t.Fatal(err)
		}
		d := &datadriven.TestData{Pos: line, Cmd: name, CmdArgs: args}
		if name == "cluster" {
			s.start(t, d)
			continue
		}
		s.run(t, d)
		s.c.settle()
	}
	return s.c.take()
}
