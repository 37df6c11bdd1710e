package lifecycle

import (
	"context"
	"errors"
	"strings"
)

// The steps of docs/upgrades.md.

// upgrade is a rolling upgrade from the previous release. It may be left unfinished, so that later steps meet a cluster of two builds.
var upgrade = kind{
	name: "upgrade",
	weight: func(m *model) int {
		return weightIf(len(m.outdated) > 0, 7+weightIf(len(m.outdated) < len(m.members), 14))
	},
	plan: func(m *model, c *choices) func(*run) {
		count := len(m.outdated)
		if count > 1 && c.oneIn(2) {
			c.mistake, count = interrupted, 1+c.IntN(count-1)
		}
		names := pickSome(c, count, m.outdated)
		m.outdated = without(m.outdated, names...)
		c.describe("%v from the previous release", names)
		return func(r *run) {
			r.rollingRestart(r.machinesNamed(names), func(m *machine) { m.server = r.current.Server })
			r.operator.quorumctl = r.current.Quorumctl
			r.backups.command = command{} // reconfigureBackup restarts a continuous backup with the new program
		}
	},
}

// enableCompression is for a cluster that began without compression, as all clusters before 0.1.0 did.
var enableCompression = kind{
	name:     "enable-compression",
	mistakes: []mistake{twice},
	weight:   func(m *model) int { return weightIf(!m.onEtcd && !m.compression, 12) },
	plan: func(m *model, c *choices) func(*run) {
		m.compression = true
		c.describe("on %v", m.members)
		return func(r *run) { r.enableCompression(c.mistake) }
	},
}

func (r *run) enableCompression(m mistake) {
	enable := r.online("compression", "enable")
	r.eventually(Procedure, enable.String()+" succeeds", func(context.Context) error {
		if result := r.try(enable); result.Code != 0 { // the leader may not have heard from a member that has just started
			return errors.New(result.Stderr)
		}
		return nil
	})
	if m == twice {
		r.succeed(enable)
	}
}

func (r *run) checkCompression() {
	if r.model.onEtcd {
		return
	}
	want := map[bool]string{false: "is disabled", true: "is enabled"}[r.model.compression]
	r.eventually(Compression, "compression "+want, func(context.Context) error {
		if status := r.ctl("compression", "status"); !strings.Contains(status, want) {
			return errors.New(status)
		}
		return nil
	})
}
