package encryption

import (
	"io"
	"slices"
	"strconv"

	"filippo.io/age"
)

// revisionStanza is the type of a stanza in the age header whose argument is the revision of the snapshot. Programs that decrypt skip
// stanzas of unknown types.
const revisionStanza = "quorumkv-revision"

// WithRevision returns recipients that also record a revision in the header, where [Revision] reads it without a secret key.
func (r Recipients) WithRevision(revision int64) Recipients {
	if r.keys = slices.Clone(r.keys); len(r.keys) > 0 {
		r.keys[0] = withRevision{r.keys[0], revision}
	}
	return r
}

type withRevision struct {
	age.Recipient
	revision int64
}

// WrapWithLabels passes on the labels of a post-quantum key, because age requires the same labels for all keys.
func (w withRevision) WrapWithLabels(fileKey []byte) (stanzas []*age.Stanza, labels []string, err error) {
	if labelled, ok := w.Recipient.(age.RecipientWithLabels); ok {
		stanzas, labels, err = labelled.WrapWithLabels(fileKey)
	} else {
		stanzas, err = w.Wrap(fileKey)
	}
	return append(stanzas, &age.Stanza{Type: revisionStanza, Args: []string{strconv.FormatInt(w.revision, 10)}}), labels, err
}

// Revision returns the revision in the header of an age file, or 0 if it has none. It fails only if r does.
func Revision(r io.Reader) (revision int64, err error) {
	var found revisionReader
	_, _ = age.Decrypt(errorFilter{r, func(cause error) error { err = cause; return cause }}, &found) // always fails: found has no key
	return int64(found), err
}

// revisionReader is an identity that only looks at the stanzas.
type revisionReader int64

func (r *revisionReader) Unwrap(stanzas []*age.Stanza) ([]byte, error) {
	for _, s := range stanzas {
		if s.Type == revisionStanza && len(s.Args) == 1 {
			revision, _ := strconv.ParseInt(s.Args[0], 10, 64) // 0 if it is malformed
			*r = revisionReader(revision)
		}
	}
	return nil, age.ErrIncorrectIdentity
}
