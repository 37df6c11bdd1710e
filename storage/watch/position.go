package watch

import "github.com/quorumkv/quorumkv/storage/mvcc"

// Position describes a watcher, and where etcd's Go client would resume it on a new stream. It ignores progress notifications for the
// whole stream.
type Position struct {
	ID   int64
	Spec Spec
	// Resume is the start revision that the client would request.
	Resume int64
	// Repeats is set if the watcher is already past Resume. A client that gave no start revision resumes at the revision of the created
	// response instead of after it, and old clients do the same with a progress notification.
	Repeats bool
}

func (w *watcher) position() Position { return Position{w.id, w.spec(), w.resume, w.repeats} }

// ResumesExactly reports whether a resumed watcher would get the same events as this one, from a member with the given compact revision.
// The compact revision itself does not qualify, because its previous values are gone.
func (p *Position) ResumesExactly(v *mvcc.View, compacted int64) bool {
	if p.Resume <= compacted || !p.Repeats {
		return p.Resume > compacted
	}
	repeated := false
	err := v.ScanRanges([]mvcc.RangeSince{{Key: p.Spec.Key, End: p.Spec.End, Since: p.Resume}}, func(e *mvcc.Event) bool {
		repeated = e.Rev.Main == p.Resume && p.Spec.wants(e)
		return !repeated && e.Rev.Main <= p.Resume
	})
	return err == nil && !repeated
}
