package mvcc

import (
	"errors"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

var (
	// ErrCompacted says that the history asked for is gone: the revision is below the compact revision.
	ErrCompacted = errors.New("required revision has been compacted")
	// ErrFutureRevision says that the revision asked for has not happened yet.
	ErrFutureRevision = errors.New("required revision is a future revision")
	// ErrStaleView says that the newest state of this view is gone, because a compaction or a newer state generation
	// overtook it. The caller takes a new view and asks again.
	ErrStaleView = errors.New("view is stale")
)

// Reader is what reads the store at a revision: a View, or a WriteTxn for its own writes.
type Reader interface {
	// Revision is the newest revision that the reader sees.
	Revision() int64
	// CompactRevision is the revision of the newest compaction, -1 before the first. Revisions below it cannot be read;
	// the revision itself can.
	CompactRevision() int64
	// Range reads the keys from key, in byte order: that key alone when end is empty, all keys from it on when end is one
	// zero byte, else those below end. Errors: ErrCompacted, ErrFutureRevision, ErrStaleView (views only) and
	// backend.ErrDamaged.
	Range(key, end []byte, o RangeOptions) (RangeResult, error)
}

// RangeOptions say what part of a range is wanted.
type RangeOptions struct {
	// Revision is the state to read; 0 or less is the newest.
	Revision int64
	// Limit bounds the number of pairs returned; 0 or less is no limit.
	Limit int
	// CountOnly leaves the pairs out.
	CountOnly bool
	// KeysOnly leaves the values out. The newest pair of a key then comes from the index alone.
	KeysOnly bool
	// Filter, if set, chooses the pairs to return. It applies before Limit, and does not change the count.
	Filter *Filter
	// SortBy and Descend order the pairs before Limit applies. Pairs that tie are in ascending key order.
	SortBy  SortField
	Descend bool
	// ScanLimit, if positive, restricts Filter and SortBy to that many pairs from the start of the range.
	ScanLimit int
}

// Filter chooses pairs of a range.
type Filter struct {
	// Keep reports whether a pair is wanted. It must not modify or retain kv.
	Keep func(kv *mvccpb.KeyValue) bool
	// Values must be set if Keep looks at kv.Value. Every row of the range is then read.
	Values bool
}

// SortField is the field by which the pairs of a range are sorted.
type SortField uint8

// The sort fields. ByValue reads every row of the range, and holds as many values as the result has pairs.
const (
	ByKey SortField = iota
	ByVersion
	ByCreateRevision
	ByModRevision
	ByValue
)

// RangeResult is the answer to a range.
type RangeResult struct {
	// KVs are in the order of the options. They are shared with other readers and must not be modified.
	KVs []*mvccpb.KeyValue
	// Count is the number of keys in the range, whatever the limit.
	Count int
	// More reports whether the limit cut pairs off.
	More bool
}
