package endurance

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"
)

// awaitHealthy waits until every service runs, and has done its work since the call.
func (r *run) awaitHealthy(ctx context.Context) error {
	since := time.Now()
	return await(ctx, func() error {
		err := errors.Join(r.unitsAreActive(ctx), backupIsCurrent(since), allTargetsAreUp())
		if !slices.ContainsFunc(r.writes.all(), func(w write) bool { return w.acknowledged() && w.call.from.After(since) }) {
			err = errors.Join(err, errors.New("no write succeeds through HAProxy"))
		}
		if r.database != nil {
			err = errors.Join(err, r.database.healthy(ctx, since))
		}
		if err != nil {
			return err
		}
		return r.membersAreHealthy(ctx)
	})
}

func (r *run) unitsAreActive(ctx context.Context) (err error) {
	for h, unit := range r.site.units() {
		err = errors.Join(err, r.site.on(ctx, h, "systemctl is-active "+unit))
	}
	return err
}

func (r *run) membersAreHealthy(ctx context.Context) error {
	output, err := r.admin.quorumctl(ctx, "status", "-w", "json")
	if err != nil {
		return err
	}
	type member struct {
		Name           host
		Votes, KeepsUp bool
	}
	var status struct{ Members []member }
	if err := json.Unmarshal([]byte(output), &status); err != nil {
		return err
	}
	for _, h := range members {
		if !slices.Contains(status.Members, member{Name: h, Votes: true, KeepsUp: true}) {
			return fmt.Errorf("%s is not a voter that keeps up: %s", h, output)
		}
		if _, err := fetch(h, ":2381/health"); err != nil {
			return err
		}
	}
	return nil
}

func backupIsCurrent(since time.Time) error {
	metrics, err := scrape(backupHost, ":2382")
	complete := time.UnixMilli(int64(1000 * metrics["quorumkv_backup_complete_timestamp_seconds"]))
	if err == nil && complete.Before(since) {
		err = fmt.Errorf("the backup is complete only until %s", clock(complete))
	}
	return err
}
