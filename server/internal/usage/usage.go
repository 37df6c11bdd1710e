// Package usage adds up the space that keys take, by prefix. It reads only the key index, and its memory does not grow with the store.
package usage

import (
	"bytes"
	"cmp"
	"slices"
	"strings"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// Summarize serves a valid request, except for the fields about the quota.
func Summarize(v *mvcc.View, r *diagrpc.UsageRequest) (*diagrpc.UsageResponse, error) {
	s := summary{
		request: r, separators: cmp.Or(r.Separators, "/"),
		entries: ranking{limit: r.Limit}, largest: ranking{limit: r.Top}, rewritten: ranking{limit: r.Top},
	}
	key, end := r.Range()
	if err := v.Usage(key, end, s.add); err != nil {
		return nil, err
	}
	s.closeFrom(0)
	if bytes.Equal(key, []byte{0}) && bytes.Equal(end, []byte{0}) {
		s.total.HistoryBytes = v.HistoryBytes() // includes the few tombstones that Usage cannot attribute to a key
	}
	return &diagrpc.UsageResponse{
		Revision: v.Revision(), CompactRevision: max(v.CompactRevision(), 0), Total: s.total,
		Entries: s.entries.result(), Omitted: max(s.entries.offered-r.Limit, 0),
		LargestKeys: s.largest.result(), MostRewritten: s.rewritten.result(),
	}, nil
}

// summary receives keys in order, so the keys of a prefix are consecutive, and only the prefixes of the latest key are incomplete.
type summary struct {
	request    *diagrpc.UsageRequest
	separators string

	total                       diagrpc.Size
	open                        []entry // the prefixes of the latest key, shortest first
	entries, largest, rewritten ranking
}

// entry is a prefix or a key. Its name refers to the memory of the view.
type entry struct {
	name    string
	key     bool
	version int64
	size    diagrpc.Size
	score   [2]int64 // the rank; the second number breaks ties
}

func (s *summary) add(u mvcc.KeyUsage) {
	size := diagrpc.Size{Keys: min(u.Current, 1), LiveBytes: u.Current, HistoryBytes: u.History, Revisions: u.Revisions}
	s.openPrefixesOf(u.Key)
	grow(&s.total, size)
	for i := range s.open {
		grow(&s.open[i].size, size)
	}
	e := entry{name: u.Key, key: true, version: u.Version, size: size, score: [2]int64{size.Bytes()}}
	if s.request.WithKeys && len(s.open) == 0 {
		s.entries.offer(e)
	}
	s.largest.offer(e)
	if u.Revisions > 1 || u.Version > 1 {
		e.score = [2]int64{u.Revisions, u.Version}
		s.rewritten.offer(e)
	}
}

func (s *summary) openPrefixesOf(key string) {
	shared, end := 0, len(s.request.Prefix)
	for shared < len(s.open) && strings.HasPrefix(key, s.open[shared].name) {
		end = len(s.open[shared].name)
		shared++
	}
	s.closeFrom(shared)
	for len(s.open) < s.request.Depth && end < len(key) {
		i := strings.IndexAny(key[end+1:], s.separators)
		if i < 0 {
			break
		}
		end += i + 2
		s.open = append(s.open, entry{name: key[:end]})
	}
}

// closeFrom ranks the open prefixes from a level on, which are complete.
func (s *summary) closeFrom(level int) {
	for _, e := range s.open[level:] {
		e.score[0] = e.size.Bytes()
		s.entries.offer(e)
	}
	s.open = s.open[:level]
}

func grow(sum *diagrpc.Size, by diagrpc.Size) {
	sum.Keys += by.Keys
	sum.LiveBytes += by.LiveBytes
	sum.HistoryBytes += by.HistoryBytes
	sum.Revisions += by.Revisions
}

// ranking keeps the entries with the highest scores. It collects twice its limit, and then drops the lower half.
type ranking struct {
	limit, offered int
	kept           []entry
	full           bool // kept[limit-1] is the entry to beat
}

func byRank(a, b entry) int {
	if order := slices.Compare(b.score[:], a.score[:]); order != 0 {
		return order
	}
	return strings.Compare(a.name, b.name)
}

func (r *ranking) offer(e entry) {
	r.offered++
	if r.limit == 0 || r.full && byRank(e, r.kept[r.limit-1]) > 0 {
		return
	}
	if r.kept = append(r.kept, e); len(r.kept) == 2*r.limit {
		r.trim()
		r.full = true
	}
}

func (r *ranking) trim() {
	slices.SortFunc(r.kept, byRank)
	r.kept = r.kept[:min(len(r.kept), r.limit)]
}

func (r *ranking) result() []diagrpc.Entry {
	r.trim()
	list := make([]diagrpc.Entry, len(r.kept))
	for i, e := range r.kept {
		name := e.name[:min(len(e.name), diagrpc.MaxNameBytes)]
		list[i] = diagrpc.Entry{Name: []byte(name), Truncated: len(name) < len(e.name), Key: e.key, Version: e.version, Size: e.size}
	}
	return list
}
