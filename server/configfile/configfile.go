// Package configfile loads the configuration file of the quorumkv command for a program that embeds a member with [server.Start].
//
// This package is meant for users, and later releases keep it compatible.
package configfile

import (
	"errors"

	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/cli/values"
	"github.com/quorumkv/quorumkv/server"
)

// Load reads a YAML or JSON file with the same keys, defaults and checks as `quorumkv --config-file`. Unlike the command, it ignores
// environment variables and the command line.
//
// The warnings are the lines that the command would log, for example about etcd settings that have no effect. The error has one line for
// each mistake in the file, with its line number.
//
// If the file sets discovery-srv and its data directory has no data yet, Load queries DNS for the initial cluster.
func Load(path string) (cfg server.Config, warnings []string, err error) {
	if values.Bare(path) == "" {
		return server.Config{}, nil, errors.New("the path of the configuration file is empty: use server.DefaultConfig to run without a file")
	}
	return settings.LoadFile(path)
}
