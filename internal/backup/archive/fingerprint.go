package archive

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// HistoryKey is the secret of the fingerprints in the manifests of encrypted chains. Without it, a fingerprint cannot be used to guess
// a key or a value. Unencrypted chains use the empty key.
type HistoryKey []byte

// Fingerprint identifies the content of a revision.
type Fingerprint struct {
	Revision int64  `json:"revision"`
	KeyID    string `json:"key_id,omitempty"` // "" for the empty key
	MAC      string `json:"mac,omitempty"`    // "" if the revision's changes are unknown
}

// ID identifies the key without revealing it.
func (k HistoryKey) ID() string {
	if len(k) == 0 {
		return ""
	}
	return fmt.Sprintf("%.8x", hmac.New(sha256.New, k).Sum(nil))
}

// Fingerprint returns the fingerprint of a revision with these events.
func (k HistoryKey) Fingerprint(revision int64, events []*mvccpb.Event) Fingerprint {
	if len(events) == 0 {
		return Fingerprint{Revision: revision}
	}
	mac := hmac.New(sha256.New, k)
	for _, e := range events {
		kv := e.GetKv()
		fmt.Fprintf(mac, "%d %d %d %d %d %d %d\n%s%s", e.GetType(), kv.GetCreateRevision(), kv.GetModRevision(), kv.GetVersion(), kv.GetLease(),
			len(kv.GetKey()), len(kv.GetValue()), kv.GetKey(), kv.GetValue())
	}
	return Fingerprint{revision, k.ID(), fmt.Sprintf("%x", mac.Sum(nil))}
}
