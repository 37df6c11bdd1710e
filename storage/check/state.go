package check

import (
	"errors"
	"fmt"
	"io/fs"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/storage/apply"
	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/datadir"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

const (
	// maxRows is how many damaged rows are named one by one.
	maxRows = 20
	// sliceBytes is how much is read between two signs of progress.
	sliceBytes = 64 << 10
)

// state reads the state file: pages first, because rotten ones may take whoever reads on with them.
func (c *checker) state() {
	asAStart := backend.Options{Recheck: apply.Recheckable}
	v, err := asAStart.Inspect(c.fs, datadir.State)
	file := v.File
	if file == "" {
		file = datadir.State + "/CURRENT"
	}
	spoiled := func(err error) {
		c.screen(err)
		if c.stateBad == nil {
			c.stateBad = &Finding{Part: "state", File: file, What: err.Error()}
		}
	}
	switch {
	case errors.Is(err, fs.ErrNotExist):
		spoiled(errors.New("the state file is missing"))
		return
	case err != nil:
		spoiled(err)
		return
	}
	for _, name := range v.Leftovers {
		c.note(Finding{Part: "state", File: name, What: "this version of the state file is not in use; the next start removes it"})
	}
	switch {
	case v.Attempts > 1 && c.alone():
		c.note(Finding{Part: "state", File: file, What: "two consecutive starts crashed while opening the file; the next start tries " +
			"again, because no other member has the state"})
	case v.Attempts > 1:
		spoiled(errors.New("two consecutive starts crashed while opening the file"))
	case v.Attempts == 1:
		c.note(Finding{Part: "state", File: file, What: "the last start crashed while opening the file; a single crash may " +
			"have another cause"})
	}
	db, err := asAStart.OpenReadOnly(c.fs, datadir.State)
	if err != nil {
		spoiled(err)
		return
	}
	if err = c.pages(db, file); err == nil {
		err = c.content(db, v)
	}
	if err := errors.Join(err, db.Close()); err != nil {
		spoiled(err)
	}
	if v.Quarantine != "" && c.stateBad == nil {
		c.note(Finding{Part: "state", File: file, What: fmt.Sprintf(
			"the file is quarantined (%s), but it passes every check; the next start ends the quarantine", v.Quarantine)})
	}
}

// pages checks the structure of the state file as the server does, and then with Options.Pages.
func (c *checker) pages(db *backend.DB, file string) error {
	if err := db.CheckTree(); err != nil || c.o.Pages == nil {
		return err
	}
	problems, err := c.o.Pages(c.fs.MapPath(file))
	if len(problems) > 0 {
		return fmt.Errorf("bbolt's page check found %d errors; the first is: %s", len(problems), problems[0])
	}
	if err != nil && !errors.Is(err, backend.ErrDamaged) {
		c.incomplete = err
	}
	return err
}

// content reads what the state file holds. The error is the damage.
func (c *checker) content(db *backend.DB, v backend.Inventory) error {
	var bad []error
	damaged, rows, read := 0, int64(0), int64(0)
	rest := mvcc.NewVerifier(db)
	var err error
	for done := false; !done && err == nil; {
		var slice mvcc.Slice
		slice, done, err = rest.Next(sliceBytes, func(err error) {
			if damaged++; damaged <= maxRows {
				bad = append(bad, err)
			}
		})
		rows += int64(slice.Rows)
		read += slice.Bytes
		c.read(slice.Bytes)
	}
	c.read(max(0, v.Bytes-read)) // free pages, and what bbolt needs to find its way
	if damaged > 0 {
		return fmt.Errorf("%d of %d rows are corrupt: %w", damaged, rows, errors.Join(append(bad, err)...))
	}
	if err != nil {
		return fmt.Errorf("read rows: %w", err)
	}
	s, err := apply.Inspect(db)
	if err != nil {
		return err
	}
	m, err := apply.Open(db, s.ClusterID, mvcc.Recent{Rows: -1})
	if err != nil {
		return err
	}
	view := m.View()
	state := State{
		File: v.File, Bytes: v.Bytes, Index: s.Index, Term: s.Term,
		Revision: view.KV.Revision(), CompactRevision: view.KV.CompactRevision(), Keys: view.KV.Keys(), Rows: rows,
		Leases: s.Leases, Users: len(view.Auth.Users()), Roles: len(view.Auth.Roles()), Members: []Member{}, Alarms: []string{},
	}
	for _, one := range s.Members {
		state.Members = append(state.Members, Member{display.PaddedID(one.ID), one.Name, one.PeerURLs})
	}
	for _, a := range view.Alarms {
		state.Alarms = append(state.Alarms, fmt.Sprintf("%s of member %s", a.Type, display.PaddedID(a.Member)))
	}
	c.report.State = &state
	if c.id != nil && s.ClusterID != c.id.ClusterID {
		c.damage(Finding{Part: "state", File: v.File, What: fmt.Sprintf("the state file belongs to cluster %s, but the identity file "+
			"belongs to cluster %s",
			display.PaddedID(s.ClusterID), display.PaddedID(c.id.ClusterID))}, c.togetherNot("the state file belongs to another cluster"))
		return nil
	}
	c.applied = applied{index: s.Index, term: s.Term, members: s.Members, roster: view.Roster, ok: true}
	return nil
}

// judgeState reports the damage to the state, once it is known what the log has.
func (c *checker) judgeState() {
	if c.stateBad != nil {
		c.damage(*c.stateBad, c.stateLost())
	}
}
