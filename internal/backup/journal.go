package backup

import (
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/storage/chain"
)

// journalState is what a keeper needs to know of a chain's journal.
type journalState struct {
	last         chain.Check // the newest check that the source answered
	snapshotAuth bool        // whether the users of the snapshot are saved
	savedAuth    uint64      // the highest auth revision whose users are saved
}

func (s *journalState) noteAuth(a chain.Auth, snapshot int64) {
	s.savedAuth, s.snapshotAuth = max(s.savedAuth, a.Revision), s.snapshotAuth || snapshot != 0
}

// journal writes the journal of one keeper, and tracks whether the saved users are current.
type journal struct {
	journalWriter

	mu    sync.Mutex // guards all below
	state journalState
	seen  uint64 // the highest auth revision of a check
}

func (j *journal) addCheck(c chain.Check) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.seen = max(j.seen, c.Auth.Revision)
	return j.journalWriter.addCheck(c)
}

func (j *journal) addAuth(at time.Time, a chain.Auth, snapshot int64) error {
	j.mu.Lock()
	defer j.mu.Unlock()
	err := j.journalWriter.addAuth(at, a, snapshot)
	if err == nil {
		j.state.noteAuth(a, snapshot)
	}
	return err
}

func (j *journal) hasSnapshotAuth() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state.snapshotAuth
}

// hasAuth reports whether the users of a version, or later ones, are saved. Enabling authentication changes no user, so the check
// that saw it is enough.
func (j *journal) hasAuth(v chain.AuthVersion) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state.snapshotAuth && j.state.savedAuth >= v.Revision
}

// lacksAuth reports whether a check has seen users that are not saved yet.
func (j *journal) lacksAuth() bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.state.snapshotAuth && j.seen > j.state.savedAuth
}
