package endurance

import (
	"context"
	"fmt"
	"strings"
	"time"
)

func (r *run) check(subject string, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Errorf("%s: %v", subject, err)
	}
}

// checkRecords applies the rules that need no healthy cluster. The load must have stopped.
func (r *run) checkRecords(ctx context.Context) {
	for _, p := range pauses(r.writes.all(), 3*time.Second) {
		r.t.Logf("no write for %.1f s, from %v", p.length().Seconds(), p)
	}
	for _, a := range r.load {
		r.t.Logf("%s: %d succeeded, %d failed", a.name, a.succeeded, len(a.failures))
		r.check(a.name, judgeCalls(a.calls, r.events))
	}
	if r.database != nil {
		r.t.Logf("PostgreSQL has committed %d rows", len(r.database.rows()))
		r.check("Patroni", r.database.judge(ctx, r.writes.all(), r.events))
	}
	for h := range r.site.volumes {
		r.check("exits", r.checkExits(h))
	}
	r.check("alerts", r.checkAlerts())
}

func (r *run) checkExits(h host) error {
	journal, err := r.site.journal(h, "--output=cat", "--unit", r.site.units()[h])
	if err != nil {
		return err
	}
	starts := strings.Count(journal, "Started quorumkv")
	observedHasRestarted := h == observed && starts > 1
	if starts == 0 || observedHasRestarted {
		return fmt.Errorf("the journal of %s has %d starts of its service", h, starts)
	}
	return judgeExits(h, journal, r.events)
}

func (r *run) checkAlerts() error {
	alerts, err := firedAlerts()
	if err != nil {
		return err
	}
	for _, a := range alerts {
		r.t.Logf("%s %s fired first at %s, and last at %s", a.name, a.instance, clock(a.firing[0]), clock(a.firing[len(a.firing)-1]))
	}
	return judgeAlerts(alerts, r.events)
}

func (r *run) checkContents(ctx context.Context) error {
	asked := time.Now()
	got, err := readContents(ctx, r.root)
	if err != nil {
		return err
	}
	return judgeContents(got, r.writes.all(), period{asked, time.Now()})
}

// checkHashes compares the members at one revision. It can fail while a compaction is under way.
func (r *run) checkHashes(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	now, err := r.root.Get(ctx, "any")
	if err != nil {
		return err
	}
	hashes := map[uint32][]string{}
	for _, url := range memberURLs() {
		response, err := r.root.HashKV(ctx, url, now.Header.Revision)
		if err != nil {
			return err
		}
		hashes[response.Hash] = append(hashes[response.Hash], url)
	}
	if len(hashes) > 1 {
		return fmt.Errorf("the members differ at revision %d: %v", now.Header.Revision, hashes)
	}
	return nil
}

// checkRestores restores to drawn times, and to a time after the last recovery, which no gap may excuse.
func (r *run) checkRestores(ctx context.Context, seed uint64) {
	end := time.Now()
	r.check("backup", await(ctx, func() error { return backupIsCurrent(end) }))
	for _, at := range append(restoreTimes(seed, period{r.began, end}, r.events), end) {
		result, err := restore(ctx, r.t, r.site, at)
		if err == nil {
			r.t.Logf("the restore to %s has %d keys, and the warnings %q", clock(result.at), len(result.contents), result.warnings)
			if at.Equal(end) {
				result.warnings = nil
			}
			err = judgeRestore(result, r.writes.all())
		}
		r.check("restore to "+clock(result.at), err)
	}
}
