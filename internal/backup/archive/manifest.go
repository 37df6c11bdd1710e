package archive

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	version = 2
	// maxManifest is far above the size of a manifest with maxGaps gaps.
	maxManifest = 4 << 20
	maxGaps     = 100
)

// Manifest describes a chain without revealing any key, value or user.
type Manifest struct {
	Version    int      `json:"version"`
	Chain      string   `json:"chain"`
	Lineage    string   `json:"lineage,omitempty"`    // see [chain.LineageName]
	Origin     string   `json:"origin,omitempty"`     // see [OriginName]
	Recipients []string `json:"recipients,omitempty"` // none if the chain is not encrypted

	// The chain has everything that was written until Time, when the source had this revision and these users.
	Revision     int64     `json:"revision"`
	Time         time.Time `json:"time"`
	Answered     time.Time `json:"answered"` // when the source confirmed it
	AuthRevision uint64    `json:"auth_revision"`
	AuthEnabled  bool      `json:"auth_enabled"`

	Base        Base   `json:"base"`
	LastSegment string `json:"last_segment"`
	Bytes       int64  `json:"bytes"` // of the snapshot and the segments

	// These repeat what the journal says, for a reader without the key.
	Started time.Time   `json:"started"`          // see [chain.Journal.Started]
	Gaps    []chain.Gap `json:"gaps,omitempty"`   // the newest maxGaps
	Lockout time.Time   `json:"lockout,omitzero"` // see [chain.Journal.Lockout]

	// These let another run continue the chain after LastSegment. Version 1 has only Stopped.
	Tail      Fingerprint `json:"tail"`              // of the newest revision
	SavedAuth uint64      `json:"saved_auth"`        // the highest auth revision whose users are stored
	Writer    string      `json:"writer"`            // sorts after the names of all earlier writers of the chain
	Updated   time.Time   `json:"updated"`           // when the manifest was written
	Stopped   bool        `json:"stopped,omitempty"` // the writer has ended, so another run need not wait for it
}

// Base describes the snapshot of a chain.
type Base struct {
	Revision int64  `json:"revision"`
	Size     int64  `json:"size"`   // of the stored bytes
	SHA256   string `json:"sha256"` // of the stored bytes
}

// Encrypted reports whether the snapshot and the segments are encrypted.
func (m *Manifest) Encrypted() bool { return len(m.Recipients) > 0 }

// Mark returns up to where the chain is complete.
func (m *Manifest) Mark() chain.Mark { return chain.Mark{Revision: m.Revision, Time: m.Time} }

// Check returns the check of the source that the mark was made from.
func (m *Manifest) Check() chain.Check {
	return chain.Check{
		Asked: m.Time, Answered: m.Answered, Revision: m.Revision, Auth: chain.AuthVersion{Revision: m.AuthRevision, Enabled: m.AuthEnabled},
	}
}

func (m *Manifest) setCheck(c chain.Check) {
	m.Revision, m.Time, m.Answered = c.Revision, inMillis(c.Asked), inMillis(c.Answered)
	m.AuthRevision, m.AuthEnabled = c.Auth.Revision, c.Auth.Enabled
}

func (m *Manifest) encode() ([]byte, error) {
	line, err := json.Marshal(m)
	return fmt.Appendf(nil, "%s\n%x\n", line, sha256.Sum256(line)), err
}

// ReadManifest returns nil for a chain without a manifest. The error matches [chain.ErrDamaged] or [chain.ErrNewer] if the manifest is
// there and cannot be used.
func ReadManifest(ctx context.Context, store objstore.Store, c chain.Chain) (*Manifest, error) {
	content, _, err := openObject(ctx, store, c, chain.CompleteName)
	if errors.Is(err, missing(chain.CompleteName)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer content.Close()
	data, err := io.ReadAll(io.LimitReader(content, maxManifest))
	if err != nil {
		return nil, err
	}
	return decodeManifest(data, c)
}

func decodeManifest(data []byte, c chain.Chain) (*Manifest, error) {
	line, sum, _ := bytes.Cut(data, []byte("\n"))
	var head struct{ Version int }
	if string(sum) != fmt.Sprintf("%x\n", sha256.Sum256(line)) || json.Unmarshal(line, &head) != nil {
		return nil, changed(chain.CompleteName)
	}
	if head.Version > version {
		return nil, fmt.Errorf("%s: %w", chain.CompleteName, chain.ErrNewer)
	}
	m := new(Manifest)
	err := json.Unmarshal(line, m)
	if _, ok := parseSegment(m.LastSegment); err != nil || !ok || m.Chain != c.Name {
		return nil, changed(chain.CompleteName)
	}
	m.Updated = cmp.Or(m.Updated, m.Time)
	return m, nil
}

// damageError is a missing or changed object. It matches [chain.ErrDamaged].
type damageError struct{ text string }

func (e damageError) Error() string { return e.text }
func (e damageError) Unwrap() error { return chain.ErrDamaged }

func missing(object string) error { return damageError{object + " is missing"} }
func changed(object string) error { return damageError{object + " was changed after it was written"} }
