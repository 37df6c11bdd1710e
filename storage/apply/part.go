package apply

import (
	"go.etcd.io/bbolt"

	"github.com/quorumkv/quorumkv/storage/backend"
)

// part is one piece of the replicated state. The file of a part has all that concerns it: the commands that change it, what they
// add to the history hash, and its form in the state file.
//
// A new part is also a field of [state] and the last entry of [state.parts]. [Machine.execute] calls its commands, or
// [Machine.executeOwn] if etcd does not have them. New errors get a number in outcomes, new records of the history hash a tag in hash.go,
// and what readers may see gets a field of [View]. If the part's unflushed changes can be much larger than their commands, their size
// belongs in [Machine.Backlog] and [Machine.waitsForFlush].
type part interface {
	// load reads what the last flush wrote. It returns [backend.ErrDamaged] if the sum of that is another one. The bucket meta
	// exists.
	load(tx *bbolt.Tx, sum uint32) error
	// sum stands for the part in quorumState: a checksum, or the number of its records if each has a checksum. A part that is
	// not in version 4 of quorumState must return 0 as long as it is empty; see [record.encode].
	sum() uint32
	// save adds to b what the file lacks. Before the next save comes saved or notSaved.
	save(b *backend.Batch)
	// saved says that the batch of the last save is committed.
	saved()
	// notSaved says that the batch of the last save will never be committed: the next save has to repeat it.
	notSaved()
	// reset begins a new cluster with these members, which are in order of ids. Only what belongs to the keys stays.
	reset(members []Member)
	// show sets what readers of a view may see. That must never change.
	show(v *View)
}

// hidden is embedded in parts that views do not show.
type hidden struct{}

func (hidden) show(*View) {}

// value is content that is replaced and never changed in place, so that views can share it.
type value[T any] struct {
	now *T
	// stored is what the file holds once the flush under way is committed, before what it holds if that fails.
	stored, before *T
}

func (v *value[T]) get() T { return *v.now }

func (v *value[T]) set(content T) { v.now = &content }

// loaded sets what the file holds already.
func (v *value[T]) loaded(content T) {
	v.now = &content
	v.stored = v.now
}

// take begins a save. It returns what the file holds, and whether the content was replaced since.
func (v *value[T]) take() (old T, changed bool) {
	v.before, v.stored = v.stored, v.now
	if v.before != nil {
		old = *v.before
	}
	return old, v.before != v.now
}

func (v *value[T]) saved() { v.before = nil }

func (v *value[T]) notSaved() { v.stored, v.before = v.before, nil }
