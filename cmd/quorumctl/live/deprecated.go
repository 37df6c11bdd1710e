// Package live forwards to the package that displays a running drill.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Deprecated: Use github.com/quorumkv/quorumkv/cmd/quorumctl/drills/live.
package live

import (
	"io"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills/live"
)

// Aliases for the types of the package drills/live.
type (
	Plain    = live.Plain
	Style    = live.Style
	Terminal = live.Terminal
	View     = live.View
)

// NewPlain calls [live.NewPlain].
func NewPlain(w io.Writer) *Plain { return live.NewPlain(w) }

// NewTerminal calls [live.NewTerminal].
func NewTerminal(w io.Writer, size func() (width, height int), s Style) *Terminal {
	return live.NewTerminal(w, size, s)
}

// StyleOf calls [live.StyleOf].
func StyleOf(environ []string) Style { return live.StyleOf(environ) }
