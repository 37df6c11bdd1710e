package apply

import (
	"errors"
	"testing"

	"github.com/quorumkv/quorumkv/storage/backend"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// The state of a later version is not damaged: it must not be thrown away.
func TestOpenRefusesLaterLevels(t *testing.T) {
	r := newRig(t, RequestID{Member: 1, Epoch: 1})
	r.m.roster.set(&Roster{Level: MaxLevel + 1})
	r.commit(putOf("k", "v"))
	r.flush()
	if _, err := Open(r.db, testCluster, mvcc.Recent{}); !errors.Is(err, ErrLevel) || errors.Is(err, backend.ErrDamaged) {
		t.Errorf("got %v", err)
	}
}

func FuzzDecodeRoster(f *testing.F) {
	f.Add((&Roster{Level: 1, Settled: true}).encode())
	f.Add((&Roster{Level: 1, Change: 7, Asked: RequestID{1, 2, 3}, Seats: []Seat{{Member: 1}, {Member: 2, Since: 7, Aim: AimSpare}}}).encode())
	f.Fuzz(func(t *testing.T, b []byte) {
		r, err := decodeRoster(b)
		if err != nil {
			return
		}
		if again := r.encode(); string(again) != string(b) {
			t.Fatalf("%x was read as %+v, which is written as %x", b, *r, again)
		}
	})
}
