package archive

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"hash/crc32"
	"os"

	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/convert"
)

// HistoryKey is the secret of the fingerprints in the manifests of encrypted chains. Without it, a fingerprint cannot be used to guess
// a key or a value. Unencrypted chains use the empty key.
type HistoryKey []byte

// Fingerprint identifies the content of a revision.
type Fingerprint struct {
	Revision int64  `json:"revision"`
	KeyID    string `json:"key_id,omitempty"` // "" for the empty key
	MAC      string `json:"mac,omitempty"`    // "" if the revision's changes are unknown
	State    string `json:"state,omitempty"`  // replaces MAC for a revision without changes, such as the first after a restore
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
	return Fingerprint{Revision: revision, KeyID: k.ID(), MAC: fmt.Sprintf("%x", mac.Sum(nil))}
}

// StateFingerprint returns the fingerprint of a revision without changes, from the result of HashKV at that revision.
func (k HistoryKey) StateFingerprint(revision int64, hash uint32) Fingerprint {
	mac := hmac.New(sha256.New, k)
	fmt.Fprintf(mac, "state %d %d", revision, hash)
	return Fingerprint{Revision: revision, KeyID: k.ID(), State: fmt.Sprintf("%x", mac.Sum(nil))}
}

// snapshotFingerprint returns the fingerprint of the newest revision in a verified snapshot.
func (k HistoryKey) snapshotFingerprint(name string) (Fingerprint, error) {
	revision, events, err := convert.Newest(name)
	if err != nil || len(events) > 0 {
		return k.Fingerprint(revision, events), err
	}
	file, err := os.Open(name)
	if err != nil {
		return Fingerprint{}, err
	}
	defer file.Close()
	hash := crc32.New(crc32.MakeTable(crc32.Castagnoli)) // equals HashKV, unless the snapshot has an unfinished compaction
	err = backend.ReadRows(file, func(bucket []byte) backend.Row {
		if string(bucket) != string(backend.Key) {
			return nil
		}
		hash.Write(bucket)
		return func(key, value []byte) error {
			hash.Write(key)
			hash.Write(value)
			return nil
		}
	})
	return k.StateFingerprint(revision, hash.Sum32()), err
}
