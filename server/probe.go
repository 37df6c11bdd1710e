package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
)

// check is one part of a probe.
type check struct {
	name string
	run  func(context.Context) error
}

// addProbes adds /livez (restart me?) and /readyz (send me clients?), each with one more path for each check.
//
// The NOSPACE alarm is no reason to be unready: reads and deletes work, and deletes are what is needed then.
func (a *api) addProbes(r routes) {
	serializable := check{"serializable_read", func(ctx context.Context) error { return a.tryRead(ctx, true) }}
	a.addProbe(r, "livez", []check{serializable})
	a.addProbe(r, "readyz", []check{
		// A member that finds its data damaged stops serving; one that answers at all has nothing to report.
		{"data_corruption", func(context.Context) error { return nil }},
		serializable,
		{"linearizable_read", a.checkQuorum},
		// A learner serves what others serve, once it is ready to.
		{"non_learner", func(context.Context) error { return nil }},
	})
	// Scripts wait on this path for a promotion.
	r["/readyz/non_learner"] = getOnly(func(w http.ResponseWriter, r *http.Request) {
		a.serveProbe(w, r, "readyz", []check{{"non_learner", a.checkVoter}})
	})
}

// checkQuorum fails if writes are stuck, or if no quorum confirms that this member has all committed entries. It does not wait until they
// are applied, because a long apply would then fail the probes of all members at once.
func (a *api) checkQuorum(ctx context.Context) error {
	if err := stuck(a.node); err != nil {
		return err
	}
	_, err := a.node.ReadAuth(ctx)
	return toStatus(err)
}

func (a *api) checkVoter(context.Context) error {
	if s := a.node.Status(); s.Learner || s.Restoring {
		return errors.New("this member does not vote")
	}
	return nil
}

func (a *api) addProbe(to routes, kind string, checks []check) {
	to["/"+kind] = getOnly(func(w http.ResponseWriter, r *http.Request) {
		excluded := r.URL.Query()["exclude"] // names that do not exist are no error: probes outlive versions
		a.serveProbe(w, r, kind, slices.DeleteFunc(slices.Clone(checks), func(c check) bool {
			return slices.Contains(excluded, c.name)
		}))
	})
	for _, c := range checks {
		to["/"+kind+"/"+c.name] = getOnly(func(w http.ResponseWriter, r *http.Request) {
			a.serveProbe(w, r, kind, []check{c})
		})
	}
}

// serveProbe runs checks and writes "ok", or what failed. With ?verbose it also lists what did not. Where there is a list,
// it tells the faults of a drill as well.
func (a *api) serveProbe(w http.ResponseWriter, r *http.Request, kind string, checks []check) {
	var report strings.Builder
	failed := false
	for _, c := range checks {
		err := c.run(r.Context())
		a.metrics.CountProbe(kind, c.name, err == nil)
		if err != nil {
			failed = true
			fmt.Fprintf(&report, "[-]%s failed: %s\n", c.name, errorText(err))
			continue
		}
		fmt.Fprintf(&report, "[+]%s ok\n", c.name)
	}
	if n := a.drills.notice(); n != "" {
		fmt.Fprintf(&report, "[!]%s\n", n)
	}
	for _, conflict := range a.splitGuard.Problems() {
		fmt.Fprintf(&report, "[!]%s\n", conflict)
	}
	if failed {
		a.logger.Warn("probe failed", "probe", kind, "report", report.String())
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
