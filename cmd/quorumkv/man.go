//go:build man

package main

import "github.com/quorumkv/quorumkv/internal/cli/manual"

func init() { manual.Main(newRoot()) }
