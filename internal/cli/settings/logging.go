package settings

import (
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/cli/logrotation"
)

// checkLogRotation validates --log-rotation-config-json, and warns if no file will be rotated.
func (l *loader) checkLogRotation() {
	where := l.taken["log-rotation-config-json"].where
	if !l.cfg.EnableLogRotation {
		if l.cfg.LogRotationConfigJSON != "" {
			l.idle.add("log-rotation-config-json", "it applies only with --enable-log-rotation")
		}
		return
	}
	_, unknown, err := logrotation.Parse(l.cfg.LogRotationConfigJSON)
	if err != nil {
		l.wrong("%s: %w", where, quoting(l.cfg.LogRotationConfigJSON, err))
	}
	if len(unknown) > 0 {
		l.warn("%s: ignoring unknown keys: %s", where, strings.Join(unknown, ", "))
	}
	if !slices.ContainsFunc(l.cfg.LogOutputs, logrotation.Applies) {
		l.warn("%s has no effect, because --log-outputs names no regular file", l.taken["enable-log-rotation"].where)
	}
}
