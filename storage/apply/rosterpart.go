package apply

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"

	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// rosterPart has the roster. At level 0 the state file has nothing of it.
type rosterPart struct{ value[*Roster] }

func (p *rosterPart) reset([]Member) { p.set(&Roster{Settled: true}) }

func (p *rosterPart) show(v *View) { v.Roster = p.get() }

// sum is 0 at level 0 only: the version of quorumState depends on it.
func (p *rosterPart) sum() uint32 {
	r := p.get()
	if r.Level == 0 {
		return 0
	}
	return max(1, checksum(r.encode(), encodeIDs(r.Removed)))
}

func (p *rosterPart) save(b *backend.Batch) {
	stored, changed := p.take()
	if !changed {
		return
	}
	if stored == nil {
		stored = &Roster{}
	}
	now := p.get()
	switch {
	case now.Level > 0:
		b.Put(backend.Meta, keyRoster, now.encode())
	case stored.Level > 0:
		b.Delete(backend.Meta, keyRoster)
	}
	for _, id := range stored.Removed {
		if !now.WasRemoved(id) {
			b.Delete(backend.MembersRemoved, removedKey(id))
		}
	}
	for _, id := range now.Removed {
		if !stored.WasRemoved(id) {
			b.Put(backend.MembersRemoved, removedKey(id), removedValue)
		}
	}
}

func (p *rosterPart) load(tx *bbolt.Tx, sum uint32) error {
	if sum == 0 {
		p.loaded(&Roster{Settled: true})
		return nil
	}
	r, err := decodeRoster(tx.Bucket(backend.Meta).Get(keyRoster))
	if err != nil {
		return err
	}
	if r.Removed, err = loadRemoved(tx); err != nil {
		return err
	}
	p.loaded(r)
	if p.sum() != sum {
		return fmt.Errorf("read %s and %d removed members: %w", keyRoster, len(r.Removed), backend.ErrDamaged)
	}
	return nil
}

// removedValue is what etcd writes for each removed member.
var removedValue = []byte("removed")

func removedKey(id uint64) []byte { return strconv.AppendUint(nil, id, 16) }

func loadRemoved(tx *bbolt.Tx) (ids []uint64, err error) {
	bucket, err := bucketOf(tx, backend.MembersRemoved)
	if err != nil {
		return nil, err
	}
	err = bucket.ForEach(func(k, v []byte) error {
		id, err := strconv.ParseUint(string(k), 16, 64)
		if err != nil || string(v) != string(removedValue) {
			return fmt.Errorf("read removed member %q: %w", k, backend.ErrDamaged)
		}
		ids = append(ids, id)
		return nil
	})
	slices.Sort(ids)
	return ids, err
}

func encodeIDs(ids []uint64) []byte {
	b := make([]byte, 0, 8*len(ids))
	for _, id := range ids {
		b = binary.LittleEndian.AppendUint64(b, id)
	}
	return b
}

var keyRoster = []byte("roster")

const rosterVersion = 1

// encode returns the record of the roster, without the removed members.
func (r *Roster) encode() []byte {
	b := []byte{rosterVersion, byte(r.Level)}
	b = binary.LittleEndian.AppendUint64(b, r.Change)
	for _, v := range [...]uint64{r.Asked.Member, r.Asked.Epoch, r.Asked.Counter} {
		b = binary.LittleEndian.AppendUint64(b, v)
	}
	settled := byte(0)
	if r.Settled {
		settled = 1
	}
	b = append(b, settled)
	for i := range r.Seats {
		b = r.Seats[i].appendTo(b)
	}
	return b
}

func decodeRoster(b []byte) (*Roster, error) {
	f := fieldReader{rest: b}
	version := f.byte()
	r := &Roster{Level: int(f.byte()), Change: f.fixed64()}
	r.Asked = RequestID{Member: f.fixed64(), Epoch: f.fixed64(), Counter: f.fixed64()}
	settled := f.byte()
	r.Settled = settled == 1
	for len(f.rest) > 0 {
		r.Seats = append(r.Seats, Seat{Member: f.fixed64(), Incarnation: f.incarnation(), Since: f.fixed64(), Aim: Aim(f.byte())})
	}
	switch {
	case f.short || version != rosterVersion || settled > 1:
		return nil, fmt.Errorf("read %s, %d bytes: %w", keyRoster, len(b), backend.ErrDamaged)
	case r.Level > MaxLevel:
		return nil, fmt.Errorf("read state of level %d: %w", r.Level, ErrLevel)
	}
	return r, nil
}

func (s *Seat) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, s.Member)
	b = append(b, s.Incarnation[:]...)
	b = binary.LittleEndian.AppendUint64(b, s.Since)
	return append(b, byte(s.Aim))
}

func (h *history) level(r *Roster) {
	h.buf = append(h.buf[:0], tagLevel, byte(r.Level))
	h.write()
	for i := range r.Seats {
		h.seat(&r.Seats[i])
	}
}

func (h *history) seat(s *Seat) {
	h.buf = s.appendTo(append(h.buf[:0], tagSeat))
	h.write()
}

func (h *history) removed(member uint64) {
	h.buf = append(h.buf[:0], tagRemoved)
	h.u64(member)
	h.write()
}

func (h *history) settled(change uint64) {
	h.buf = append(h.buf[:0], tagSettled)
	h.u64(change)
	h.write()
}
