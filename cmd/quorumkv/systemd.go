package main

import (
	"context"
	"fmt"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/hashicorp/go-hclog"
)

// A start may take longer than a unit's TimeoutStartSec: a member reads its log, waits for a majority, or is repaired. As long
// as the process says that it is at it, systemd does not end it.
const (
	startExtension     = 30 * time.Second
	startExtensionBeat = 10 * time.Second
)

// serviceManager tells systemd how the process is, for units with Type=notify. Without systemd nobody is told.
type serviceManager struct {
	tell   func(state string) error
	logger hclog.Logger
}

func newServiceManager(logger hclog.Logger) serviceManager {
	// Nothing here could honestly say that a member is well: one whose disk hangs, or that has no majority, must not be ended.
	if interval, err := daemon.SdWatchdogEnabled(false); err == nil && interval > 0 {
		logger.Warn("systemd will kill this process because it sends no watchdog notifications: remove WatchdogSec from the unit",
			"watchdog", interval.String())
	}
	return serviceManager{logger: logger, tell: func(state string) error {
		_, err := daemon.SdNotify(false, state)
		return err
	}}
}

func (m serviceManager) ready()    { m.send(daemon.SdNotifyReady) }
func (m serviceManager) stopping() { m.send(daemon.SdNotifyStopping) }

// extendStart asks for more time until ctx ends.
func (m serviceManager) extendStart(ctx context.Context) {
	beat := time.NewTicker(startExtensionBeat)
	defer beat.Stop()
	for {
		select {
		case <-beat.C:
			m.send(fmt.Sprintf("EXTEND_TIMEOUT_USEC=%d", startExtension.Microseconds()))
		case <-ctx.Done():
			return
		}
	}
}

func (m serviceManager) send(state string) {
	if err := m.tell(state); err != nil {
		m.logger.Warn("failed to notify systemd", "state", state, "error", err)
	}
}
