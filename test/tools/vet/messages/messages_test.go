// Package messages checks that the troubleshooting guide quotes messages that the programs really have.
package messages

import (
	"context"
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
)

var repository = os.DirFS("../../../..")

// external are the quoted errors whose text is defined outside the repository.
var external = []error{
	syscall.ENOSPC, rpctypes.ErrNoSpace, rpctypes.ErrNoLeader, rpctypes.ErrCompacted, rpctypes.ErrUserEmpty, rpctypes.ErrPermissionDenied,
	context.DeadlineExceeded,
}

func TestIndexQuotesTheSource(t *testing.T) {
	texts := programStrings(t)
	for _, err := range external {
		texts = append(texts, err.Error())
	}
	for _, message := range indexedMessages(t) {
		pattern := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(message), regexp.QuoteMeta(" ... "), ".*"))
		if !slices.ContainsFunc(texts, pattern.MatchString) {
			t.Errorf("docs/troubleshooting.md quotes %q, but no string in the source contains that", message)
		}
	}
}

// indexedMessages returns the code spans in the first column of the index.
func indexedMessages(t *testing.T) (messages []string) {
	page, err := fs.ReadFile(repository, "docs/troubleshooting.md")
	if err != nil {
		t.Fatal(err)
	}
	_, index, _ := strings.Cut(string(page), "\n## Index of messages\n")
	for _, cell := range regexp.MustCompile(`(?m)^\|[^|]*`).FindAllString(index, -1) {
		for i, part := range strings.Split(cell, "`") {
			if i%2 == 1 {
				messages = append(messages, part)
			}
		}
	}
	if len(messages) == 0 {
		t.Fatal("docs/troubleshooting.md has no index of messages")
	}
	return messages
}

// programStrings returns the string literals of the server and the client. It leaves out tests, the simulator, the drills and the web UI,
// which repeat the messages of other packages.
func programStrings(t *testing.T) (texts []string) {
	for _, dir := range []string{
		"cmd", "server", "raftnode", "storage", "transport", "internal/env", "internal/etcddir", "internal/ownership", "internal/takeover",
	} {
		err := fs.WalkDir(repository, dir, func(name string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(name, ".go") || strings.HasSuffix(name, "_test.go") ||
				strings.HasPrefix(name, "server/ui/") || strings.HasPrefix(name, "server/internal/clusterstatus/") {
				return err
			}
			source, err := fs.ReadFile(repository, name)
			texts = append(texts, literals(source)...)
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return texts
}

// literals returns the string literals of a Go file. Literals that are concatenated with + count as one.
func literals(source []byte) (texts []string) {
	var s scanner.Scanner
	s.Init(token.NewFileSet().AddFile("", -1, len(source)), source, nil, 0)
	text := ""
	for {
		switch _, tok, literal := s.Scan(); {
		case tok == token.EOF:
			return texts
		case tok == token.STRING:
			value, _ := strconv.Unquote(literal) // the source compiles, so the literal is valid
			text += value
		case tok != token.ADD && text != "":
			texts, text = append(texts, text), ""
		}
	}
}
