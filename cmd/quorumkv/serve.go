package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/sys/gctuner"
	"github.com/quorumkv/quorumkv/internal/sys/resources"
	"github.com/quorumkv/quorumkv/internal/sys/volume"
	"github.com/quorumkv/quorumkv/server"
)

// member is what this command needs of a server that has been opened.
type member interface {
	// Run serves until ctx is cancelled, which is not an error, or the member cannot go on.
	Run(ctx context.Context) error
	// Ready is closed once clients are answered.
	Ready() <-chan struct{}
	// Close releases files and ports once Run has returned.
	Close() error
}

// signalGrace is how long after a signal further ones count as the same request: timeout(1) and others send a signal to
// the process and again to its group.
const signalGrace = time.Second

// readyMessage is what scripts and test frameworks wait for.
const readyMessage = "ready to serve client requests"

// Waits are sampled for the profiles: one for each second of a goroutine's waiting, and one of a hundred of those for locks.
const (
	blockSampling = time.Second
	mutexSampling = 100
)

func runServer(flags *pflag.FlagSet, environ []string) error {
	outliveReaders()
	cfg, warnings, err := settings.Load(flags, environ, namedEtcd())
	if _, temporary := errors.AsType[settings.DiscoveryError](err); temporary {
		return err // exit status 1, after which systemd starts the member again
	}
	if err != nil {
		return usageError{err}
	}
	mountPoint, _ := nearest(cfg.DataDir)
	claimed := volume.Ask(mountPoint) // before the logs, which may be in there
	logs, err := openLogs(cfg)
	if err != nil {
		return explain(err, cfg)
	}
	defer logs.Close()
	logs.takeGRPC()
	for _, w := range warnings {
		logs.Warn(w)
	}
	if claimed {
		logs.Info("took ownership of the volume, which was empty and owned by another user", "volume", mountPoint, "user", os.Getuid())
	}
	loaded := gctuner.Set()
	if cfg.EnablePprof {
		runtime.SetBlockProfileRate(int(blockSampling))
		runtime.SetMutexProfileFraction(mutexSampling)
	}
	ctx, restore := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer restore()
	// The first signal starts an orderly stop. Once the grace has passed, another one ends the process at once.
	context.AfterFunc(ctx, func() { time.AfterFunc(signalGrace, restore) })

	open := func(ctx context.Context, cfg server.Config, logger hclog.Logger) (member, error) {
		defer loaded()
		return openServer(ctx, cfg, logger)
	}
	if err := serve(ctx, cfg, logs, newServiceManager(logs), open); err != nil {
		err = explain(err, cfg)
		if !logs.stderr {
			logs.Error("stopped because of an error", "error", err)
		}
		return err
	}
	if ctx.Err() == nil { // the only reason to end without a signal and without an error
		logs.Warn("stopped: this member was removed from the cluster. To add it again, move its data directory aside and start it with --join",
			"data-dir", cfg.DataDir)
		return nil
	}
	logs.Info("stopped")
	return nil
}

// serve carries one member through its life: open, run, tell when it is ready, close.
func serve(ctx context.Context, cfg server.Config, logger hclog.Logger, manager serviceManager,
	open func(context.Context, server.Config, hclog.Logger) (member, error)) error {
	memory, source := resources.LimitAndSource()
	logger.Info("starting", "version", buildVersion(), "name", cfg.Name, "data-dir", cfg.DataDir,
		"memory-limit-bytes", memory, "memory-limit-source", source)
	starting, started := context.WithCancel(ctx)
	defer started()
	go manager.extendStart(starting)
	m, err := open(ctx, cfg, logger)
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		return nil // it was about to join a cluster
	}
	if err != nil {
		return err
	}
	ended := make(chan error, 1) // Run's answer, sent once by the goroutine below
	go func() { ended <- m.Run(ctx) }()
	// A channel that has told its news is set to nil, which never answers again.
	for ready, stopping, running := m.Ready(), ctx.Done(), true; running; {
		select {
		case <-ready:
			logger.Info(readyMessage, "name", cfg.Name, "client-urls", settings.JoinURLs(cfg.AdvertiseClientURLs))
			started()
			manager.ready()
			ready = nil
		case <-stopping:
			logger.Info("stopping", "reason", context.Cause(ctx))
			manager.stopping()
			stopping = nil
		case err = <-ended:
			running = false
		}
	}
	if ctx.Err() != nil && errors.Is(err, context.Canceled) {
		err = nil
	}
	if closeErr := m.Close(); closeErr != nil {
		err = errors.Join(err, fmt.Errorf("close: %w", closeErr))
	}
	return err
}
