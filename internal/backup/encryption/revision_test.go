package encryption

import (
	"bytes"
	"io"
	"os"
	"testing"

	"filippo.io/age"

	"github.com/quorumkv/quorumkv/internal/dev/testkit"
)

// TestRevisionWithPostQuantumKeys has two keys, because age then compares their labels.
func TestRevisionWithPostQuantumKeys(t *testing.T) {
	var to Recipients
	var ids Identities
	for range 2 {
		key, err := age.GenerateHybridIdentity()
		testkit.Must(t, err)
		testkit.Must(t, to.Add(key.Recipient().String()))
		testkit.Must(t, ids.add(key.String()))
	}
	for want, recipients := range map[int64]Recipients{0: to, 1043: to.WithRevision(1043)} {
		var file bytes.Buffer
		w, err := recipients.Encrypt(&file)
		testkit.Must(t, err)
		_, err = io.WriteString(w, "data")
		testkit.Must(t, err)
		testkit.Must(t, w.Close())
		if got, err := Revision(bytes.NewReader(file.Bytes())); got != want || err != nil {
			t.Errorf("revision %d, %v; want %d", got, err, want)
		}
		r, err := ids.Decrypt(&file)
		testkit.Must(t, err)
		if got, err := io.ReadAll(r); string(got) != "data" || err != nil {
			t.Errorf("decrypted %q, %v", got, err)
		}
	}
}

func TestRevisionOfTheFixture(t *testing.T) {
	header, err := os.ReadFile("testdata/revision-1")
	testkit.Must(t, err)
	if got, err := Revision(bytes.NewReader(header)); got != 1043 || err != nil {
		t.Errorf("revision %d, %v; want 1043", got, err)
	}
}
