package server

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"time"

	"github.com/hashicorp/go-hclog"
	"github.com/prometheus/client_golang/prometheus"

	"github.com/quorumkv/quorumkv/internal/fault"
	"github.com/quorumkv/quorumkv/server/internal/guards"
	"github.com/quorumkv/quorumkv/server/port"
)

// drills is what a member has that was started with --enable-drills, and no other: the faults that it can be told to
// meet, who may say so, and what shows that it does.
type drills struct {
	faults *fault.Injector
	token  [sha256.Size]byte // the hash of it, so that comparing takes no longer for a longer guess
	active *prometheus.GaugeVec
	total  *prometheus.CounterVec
	logger hclog.Logger
}

// newDrills returns the drills of a member whose token was configured, or draws one and logs it if it is "".
func newDrills(token string, r prometheus.Registerer, logger hclog.Logger) *drills {
	if token == "" {
		var b [16]byte
		rand.Read(b[:])
		token = hex.EncodeToString(b[:])
		logger.Warn("drills are enabled: anyone with this token can inject faults into this member; pass it to quorumctl drill, "+
			"or set the same --drills-token on all members", "token", token)
	} else {
		logger.Warn("drills are enabled: anyone with the --drills-token can inject faults into this member")
	}
	d := &drills{
		token: sha256.Sum256([]byte(token)),
		active: prometheus.NewGaugeVec(prometheus.GaugeOpts{
			Name: "quorumkv_drill_faults_active", Help: "Number of active fault injection rules, by kind of fault.",
		}, []string{"kind"}),
		total: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "quorumkv_drill_faults_total", Help: "Total number of fault injection rules that were set, by kind of fault.",
		}, []string{"kind"}),
		logger: logger,
	}
	r.MustRegister(d.active, d.total)
	d.measure(fault.Rules{}, false)
	d.faults = fault.NewInjector(d.changed)
	return d
}

// admits reports whether a token is the member's, and reports the client of ctx otherwise.
func (d *drills) admits(ctx context.Context, token string) bool {
	sum := sha256.Sum256([]byte(token))
	if subtle.ConstantTimeCompare(sum[:], d.token[:]) == 1 {
		return true
	}
	port.VisitorOf(ctx).Report(guards.Event{Guard: guards.DrillToken, Reason: "the token is missing or wrong"})
	return false
}

// changed is the injector's callback.
func (d *drills) changed(c fault.Change) {
	switch c.Event {
	case fault.Began:
		d.measure(c.Rules, true)
		d.logger.Warn("fault injection started", "faults", c.Rules.String(), "until", deadline(c.Until))
	case fault.Changed:
		d.measure(c.Rules, true)
		d.logger.Warn("fault injection changed", "faults", c.Rules.String(), "until", deadline(c.Until))
	case fault.Ended:
		d.measure(fault.Rules{}, false)
		d.logger.Warn("fault injection ended", "reason", c.Why, "faults", c.Rules.String())
	}
}

// measure shows rules in the metrics, and counts them if they were set.
func (d *drills) measure(r fault.Rules, set bool) {
	link, disk, wall := r.Counts()
	for kind, n := range map[string]int{"link": link, "disk": disk, "wall": wall} {
		d.active.WithLabelValues(kind).Set(float64(n))
		total := d.total.WithLabelValues(kind)
		if set {
			total.Add(float64(n))
		}
	}
}

// injector is nil for a member without drills.
func (d *drills) injector() *fault.Injector {
	if d == nil {
		return nil
	}
	return d.faults
}

// notice says which faults hold, for whoever asks how the member is; "" when there are none, or no drills.
func (d *drills) notice() string {
	r, until := d.injector().Rules()
	if r.Empty() {
		return ""
	}
	return fmt.Sprintf("drill: %s, until %s", r, deadline(until))
}

func deadline(t time.Time) string { return t.UTC().Format(time.RFC3339) }
