package certs

import (
	"bytes"
	"fmt"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
)

// patience is how long changed files may be incomplete before anybody hears of it.
const patience = 10 * time.Second

// refusal is why files that changed are not used yet.
type refusal struct {
	err   error // nil while the files are those of the current set
	since time.Time
}

// look takes what the files hold now, if it is a new set that fits. Otherwise the current one stays, and the next look decides
// again: the rest of the files may come, and a certificate may become valid.
func (s *Side) look() {
	taken, err := s.takeNew() // without the lock, because it waits for the disk
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case err == nil:
		s.refused = refusal{}
	case s.refused.err == nil:
		s.refused = refusal{err: err, since: time.Now()}
	default:
		s.refused.err = err
	}
	if taken {
		close(s.changed)
		s.changed = make(chan struct{})
	}
	s.logProblems()
}

// takeNew loads as much as it can. The error is about the files that it did not load.
func (s *Side) takeNew() (taken bool, err error) {
	old := s.current.Load()
	crlData, crl, crlErr := s.readCRL(old)
	data, err := s.readFiles()
	data[crlRole] = crlData
	retained := len(old.revoked.lists) > len(old.crl.lists)
	if err == nil && old.has(data) && !retained {
		return false, crlErr
	}
	if crlErr != nil && err == nil && !bytes.Equal(data[caRole], old.data[caRole]) {
		return false, crlErr // a new CA must not be trusted without its CRL
	}
	var next *set
	if err == nil {
		next, err = s.replacement(old, data, crl)
	}
	switch {
	case err == nil:
		s.use(next)
		cert := next.own.leaf()
		s.logger.Info("reloaded TLS certificate files", "certificate", made(cert), "expires", cert.NotAfter.Format(time.RFC3339))
		return true, crlErr
	case crlErr != nil:
		return false, fmt.Errorf("%w; also, %w", crlErr, err)
	case bytes.Equal(crlData, old.data[crlRole]):
		return false, err
	}
	// The old CAs stay trusted, so their CRLs stay in force even if the new file, meant for new CAs, lacks them.
	same := *old
	same.data[crlRole] = crlData
	s.use(s.withCRL(same, crl, old.revoked.plus(crl.lists), old))
	s.logger.Info("reloaded the CRL, but not yet the other changed TLS files", "file", s.files[crlRole].path)
	return true, err
}

// use makes a set the current one. It syncs the files first, so that a power loss neither empties them nor undoes a revocation.
func (s *Side) use(next *set) {
	var paths []string
	for _, f := range s.files {
		paths = append(paths, f.path)
	}
	env.SyncConfig(paths...)
	s.current.Store(next)
}

// replacement returns the set that data and crl make, if it may replace old.
func (s *Side) replacement(old *set, data [roles][]byte, crl crlFile) (*set, error) {
	next, err := s.newSet(data)
	if err != nil {
		return nil, err
	}
	next = s.withCRL(*next, crl, crl.lists, old)
	return next, s.mayReplace(old, next)
}

func (n *set) has(data [roles][]byte) bool {
	for r := range data {
		if !bytes.Equal(n.data[r], data[r]) {
			return false
		}
	}
	return true
}

// mayReplace returns an error if a certificate of the next set fails a check that the certificate in use passes. A certificate in use that
// is not valid now is replaced by any other.
func (s *Side) mayReplace(old, next *set) error {
	before := old.identities()
	for i, after := range next.identities() {
		if s.checkValidity(old, before[i]) != nil {
			continue
		}
		for _, check := range []func(*set, identity) error{s.checkValidity, s.checkIssuer, s.checkUsage, s.checkHosts, s.checkPeers} {
			if err := check(next, after); err != nil && check(old, before[i]) == nil {
				return err
			}
		}
	}
	return nil
}
