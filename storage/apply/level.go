package apply

import (
	"encoding/binary"
	"fmt"
	"slices"
)

// MaxLevel is the highest level of the replicated state that this build understands. A cluster begins at level 0, with which builds from
// before levels can deal: members do not change, and the state file is as those builds write it.
const MaxLevel = levelCompression

// levelMembers is the level from which on members may change.
const levelMembers = 1

// levelVersion is the first byte of an entry that raises the level. Builds that know no levels stop there without harm.
const levelVersion = 3

// LevelEntry returns the data of a raft entry that raises the level. met are the members whose data directory is known; only the fields
// Member and Incarnation count.
func LevelEntry(level int, met []Seat) []byte {
	b := binary.AppendUvarint([]byte{levelVersion}, uint64(level))
	b = binary.AppendUvarint(b, uint64(len(met)))
	for _, s := range met {
		b = binary.LittleEndian.AppendUint64(b, s.Member)
		b = append(b, s.Incarnation[:]...)
	}
	return b
}

func decodeLevelEntry(data []byte) (level uint64, met []Seat, err error) {
	r := fieldReader{rest: data[1:]}
	level = r.uvarint()
	for count := r.uvarint(); count > 0 && !r.short; count-- {
		met = append(met, Seat{Member: r.fixed64(), Incarnation: r.incarnation()})
	}
	if !r.ended() {
		return 0, nil, fmt.Errorf("read level: %w", ErrMalformedEnvelope)
	}
	return level, met, nil
}

// raise carries out an entry that raises the level. One that does not has no effect.
func (m *Machine) raise(data []byte) error {
	level, met, err := decodeLevelEntry(data)
	if err != nil {
		return err
	}
	if level > MaxLevel {
		return fmt.Errorf("raise the level to %d: %w", level, ErrLevel)
	}
	next := *m.roster.get()
	if int(level) <= next.Level {
		return nil
	}
	if next.Level == 0 {
		next.Seats = seatsOf(m.members.get(), met)
	}
	next.Level = int(level)
	m.history.level(&next)
	m.checks.stirred = true
	m.roster.set(&next)
	return nil
}

// seatsOf returns those of members that have never changed. met are the members whose data directory is known.
func seatsOf(members []Member, met []Seat) (seats []Seat) {
	for _, one := range members {
		s := Seat{Member: one.ID}
		if one.Learner {
			s.Aim = AimLearner
		}
		if at := slices.IndexFunc(met, func(s Seat) bool { return s.Member == one.ID }); at >= 0 {
			s.Incarnation = met[at].Incarnation
		}
		seats = append(seats, s)
	}
	return seats
}
