//go:build man

package main

import (
	"os"

	"github.com/quorumkv/quorumkv/internal/cli/manual"
)

func init() { manual.Main(newApp(os.Stdin, os.Stdout, os.Stderr, nil).newRoot()) }
