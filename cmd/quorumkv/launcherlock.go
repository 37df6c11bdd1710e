package main

import (
	"errors"
	"fmt"
	"os"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/internal/local"
)

// launcherLock keeps a second launcher from changing the files of a running cluster. The kernel releases it if the launcher is killed.
type launcherLock struct {
	dir  string
	held *env.Lock
}

// acquire can be repeated. It does nothing while the directory does not exist, or if its file system has no locks.
func (l *launcherLock) acquire() error {
	var err error
	if l.held == nil {
		l.held, err = env.LockExclusive(l.dir)
	}
	if errors.Is(err, env.ErrInUse) { // reading the layout reports any other error
		return fmt.Errorf("the cluster in %s is already running\nuse it from this terminal, stop it with Ctrl-C in its own, or choose "+
			"another --data-dir and --port", l.dir)
	}
	return nil
}

func (l *launcherLock) release() {
	if l.held != nil {
		l.held.Close()
	}
}

// claimFolder creates and locks the cluster's directory, and writes its files.
func claimFolder(lock *launcherLock, l layout, c *local.Cluster, token string) error {
	if err := os.MkdirAll(lock.dir, 0o700); err != nil {
		return fmt.Errorf("create --data-dir: %w", err)
	}
	if err := lock.acquire(); err != nil {
		return err
	}
	if err := writeFolder(lock.dir, l, c); err != nil {
		return err
	}
	return writeEnvFile(c, token)
}
