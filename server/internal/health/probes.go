package health

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/server/internal/failover"
	"github.com/quorumkv/quorumkv/server/internal/rpc"
)

// check is one part of a probe.
type check struct {
	name string
	run  func(context.Context) error
}

// Handlers returns the handlers of GET requests by their paths: /health, /livez, /readyz, and a path below the last two for each check.
//
// The NOSPACE alarm does not make a member unready, because reads and deletes still work, and deletes are needed then.
func (c *Checker) Handlers() map[string]http.HandlerFunc {
	handlers := map[string]http.HandlerFunc{"/health": c.serveHealth}
	c.addProbe(handlers, "livez", []check{{"serializable_read", c.checkAlive}})
	c.addProbe(handlers, "readyz", []check{
		// A member that finds corruption stops serving, so a member that responds has nothing to report.
		{"data_corruption", func(context.Context) error { return nil }},
		{"serializable_read", c.checkClientRead},
		{"linearizable_read", c.checkQuorum},
		// A learner that is ready serves the same requests as a voter.
		{"non_learner", func(context.Context) error { return nil }},
	})
	// Scripts wait on this path for a promotion.
	handlers["/readyz/non_learner"] = func(w http.ResponseWriter, r *http.Request) {
		c.serveProbe(w, r, "readyz", []check{{"non_learner", c.checkVoter}})
	}
	return handlers
}

// checkAlive fails if the member cannot read the data that it has. Whether it may be without data depends on its state.
func (c *Checker) checkAlive(ctx context.Context) error {
	if err := c.Read(ctx, true); err != nil && !errors.Is(err, raftnode.ErrNotReady) {
		return err
	}
	return c.Condition().Probe(failover.LiveProbe)
}

// checkClientRead fails unless a client's serializable read would be served now.
func (c *Checker) checkClientRead(ctx context.Context) error {
	if err := c.Read(ctx, true); err != nil {
		return err
	}
	return c.Condition().Probe(failover.ReadProbe)
}

// checkQuorum fails if writes are stuck, or if no quorum confirms that this member has all committed entries. It does not wait until they
// are applied, because a long apply would then fail the probes of all members at once.
func (c *Checker) checkQuorum(ctx context.Context) error {
	if err := c.Condition().Probe(failover.WriteProbe); err != nil {
		return err
	}
	_, err := c.Node.ReadAuth(ctx)
	return rpc.ToStatus(err)
}

func (c *Checker) checkVoter(context.Context) error {
	if s := c.Node.Status(); s.Learner || s.Restoring {
		return errors.New("this member does not vote")
	}
	return nil
}

func (c *Checker) addProbe(to map[string]http.HandlerFunc, kind string, checks []check) {
	to["/"+kind] = func(w http.ResponseWriter, r *http.Request) {
		excluded := r.URL.Query()["exclude"] // names that do not exist are no error: probes outlive versions
		c.serveProbe(w, r, kind, slices.DeleteFunc(slices.Clone(checks), func(one check) bool { return slices.Contains(excluded, one.name) }))
	}
	for _, one := range checks {
		to["/"+kind+"/"+one.name] = func(w http.ResponseWriter, r *http.Request) { c.serveProbe(w, r, kind, []check{one}) }
	}
}

// serveProbe runs checks and writes "ok". After a failure, or with ?verbose, it lists each result, injected faults and cluster conflicts.
func (c *Checker) serveProbe(w http.ResponseWriter, r *http.Request, kind string, checks []check) {
	var report strings.Builder
	failed, level := false, hclog.Debug
	for _, one := range checks {
		err := one.run(r.Context())
		c.Metrics.CountProbe(kind, one.name, err == nil)
		if err != nil {
			failed = true
			// Each proxy would have these logged twice a second, and the member reports the cause itself.
			if !errors.Is(err, failover.ErrCatchingUp) && !errors.Is(err, rpc.ErrStopping) {
				level = hclog.Warn
			}
			fmt.Fprintf(&report, "[-]%s failed: %s\n", one.name, rpc.ErrorText(err))
			continue
		}
		fmt.Fprintf(&report, "[+]%s ok\n", one.name)
	}
	if n := c.Drill(); n != "" {
		fmt.Fprintf(&report, "[!]%s\n", n)
	}
	for _, conflict := range c.SplitGuard.Problems() {
		fmt.Fprintf(&report, "[!]%s\n", conflict)
	}
	if failed {
		c.Logger.Log(level, "probe failed", "probe", kind, "report", report.String())
		http.Error(w, report.String(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	if !r.URL.Query().Has("verbose") {
		report.Reset()
	}
	_, _ = io.WriteString(w, report.String()+"ok\n")
}

// healthBody is the body of /health. "true" and "false" are strings because they always were.
type healthBody struct {
	Health string `json:"health"`
	Reason string `json:"reason"`
}

// serveHealth fails if there is an alarm that ?exclude=TYPE does not name, or if a read fails. The read is linearizable unless
// ?serializable=true is given. The faults of a drill are reported, but are no failure by themselves.
func (c *Checker) serveHealth(w http.ResponseWriter, r *http.Request) {
	query := r.URL.Query()
	reason, drill := c.unhealthy(r.Context(), query.Get("serializable") == "true", query["exclude"]), c.Drill()
	h := healthBody{Health: "true", Reason: drill}
	if reason != "" {
		h = healthBody{Health: "false", Reason: strings.TrimSuffix(reason+"; "+drill, "; ")}
	}
	body, _ := json.Marshal(h) // cannot fail: it has only strings
	if reason != "" {
		c.Metrics.HealthFail.Inc()
		c.Logger.Debug("health check failed", "reason", h.Reason)
		http.Error(w, string(body), http.StatusServiceUnavailable)
		return
	}
	c.Metrics.HealthSuccess.Inc()
	_, _ = w.Write(body) // the client is gone if this fails
}

// unhealthy returns why the member is not healthy, or "".
func (c *Checker) unhealthy(ctx context.Context, serializable bool, excluded []string) string {
	for _, alarm := range c.WithQuotaAlarm(c.alarms()) {
		if !slices.Contains(excluded, alarm.Type.String()) {
			return "ALARM " + alarm.Type.String()
		}
	}
	ctx, cancel := context.WithTimeout(ctx, c.ReadTimeout)
	defer cancel()
	if serializable {
		return rangeError(c.checkAlive(ctx))
	}
	condition := c.Condition()
	if condition.Leader != failover.LeaderKnown {
		return strings.Join(append([]string{"RAFT NO LEADER"}, c.SplitGuard.Problems()...), "; ")
	}
	if err := condition.Probe(failover.WriteProbe); err != nil {
		return rpc.ErrorText(err)
	}
	return rangeError(c.Read(ctx, false))
}

// rangeError is etcd's reason for a failed read. It is "" if err is nil.
func rangeError(err error) string {
	if err == nil {
		return ""
	}
	return "RANGE ERROR:" + rpc.ErrorText(err)
}
