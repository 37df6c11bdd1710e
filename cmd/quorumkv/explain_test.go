package main

import (
	"errors"
	"slices"
	"testing"
)

func TestRemedyHasItsOwnLine(t *testing.T) {
	err := errors.New("member \x1b[2J is in the way\nand is running.\nStop it")
	if got, want := lines(err), []string{`member \x1b[2J is in the way; and is running.`, "Stop it"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
