package mvcc

import (
	"bytes"
	"cmp"
	"errors"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/mvccpb"
)

// comparisonsPerKey is how many comparisons of a sort the pacer counts as one visited index entry.
const comparisonsPerKey = 8

// selects reports whether the result of a range is anything else than its first pairs in ascending or descending key order.
func (o *RangeOptions) selects() bool { return o.Filter != nil || o.SortBy != ByKey }

// selectsByValue reports whether the filter or the sort order needs values.
func (o *RangeOptions) selectsByValue() bool {
	return o.SortBy == ByValue || o.Filter != nil && o.Filter.Values
}

// choose calls add for each pair in the result of a range, in order. It filters, sorts and applies the limit before add reads
// anything, in memory proportional to the limit. It returns the Count and More of the result.
func (r *reader) choose(w walk, o RangeOptions, add func(ref) error) (count int, more bool, err error) {
	if !o.selects() {
		count, err = r.visitAndCount(w, add)
		return count, o.Limit > 0 && count > o.Limit, err
	}
	var (
		kv      mvccpb.KeyValue
		matches int
		best    = ranking{by: o.SortBy, descend: o.Descend, limit: o.Limit}
	)
	scan := scanner{r: r, values: o.selectsByValue(), yield: func(p pair) error {
		if o.Filter != nil {
			if p.fill(&kv); !o.Filter.Keep(&kv) {
				return nil
			}
		}
		matches++
		more = o.Limit > 0 && matches > o.Limit
		switch {
		case o.SortBy != ByKey:
			best.offer(p)
			return nil
		case more:
			return errStop
		}
		return add(p.ref)
	}}
	if count, err = r.visitAndCount(w, scan.add); err != nil {
		return 0, false, err
	}
	if err := scan.flush(); err != nil && !errors.Is(err, errStop) {
		return 0, false, err
	}
	return count, more, best.drain(r.pacer, add)
}

// ranking keeps the first limit pairs of a sort order (top-k). Once it is full, its candidates form a binary heap with the last
// of them at the root.
type ranking struct {
	by         SortField
	descend    bool
	limit      int // 0 or less: none
	candidates []candidate
}

// candidate is a pair with its sort key, which is either number or value.
type candidate struct {
	ref
	number int64
	value  []byte
}

// compare orders candidates. Ties are in ascending key order in both directions, as in etcd.
func (k *ranking) compare(a, b *candidate) int {
	order := cmp.Compare(a.number, b.number)
	if k.by == ByValue {
		order = bytes.Compare(a.value, b.value)
	}
	switch {
	case order == 0:
		return strings.Compare(a.key, b.key)
	case k.descend:
		return -order
	}
	return order
}

// offer adds a pair unless limit pairs come before it.
func (k *ranking) offer(p pair) {
	c := candidate{ref: p.ref}
	switch k.by {
	case ByVersion:
		c.number = p.version
	case ByCreateRevision:
		c.number = p.created
	case ByModRevision:
		c.number = p.main
	case ByValue:
		c.value = p.value
	}
	switch {
	case k.limit <= 0 || len(k.candidates) < k.limit:
		c.value = bytes.Clone(c.value)
		k.candidates = append(k.candidates, c)
		if len(k.candidates) == k.limit {
			for i := k.limit/2 - 1; i >= 0; i-- {
				k.siftDown(i)
			}
		}
	case k.compare(&c, &k.candidates[0]) < 0:
		c.value = append(k.candidates[0].value[:0], c.value...)
		k.candidates[0] = c
		k.siftDown(0)
	}
}

func (k *ranking) siftDown(i int) { siftDown(k.candidates, i, k.compare) }

// siftDown moves an element of a max-heap down to its place. Unlike container/heap, it never allocates.
func siftDown[T any](heap []T, i int, compare func(a, b *T) int) {
	for child := 2*i + 1; child < len(heap); i, child = child, 2*child+1 {
		if child+1 < len(heap) && compare(&heap[child+1], &heap[child]) > 0 {
			child++
		}
		if compare(&heap[child], &heap[i]) <= 0 {
			return
		}
		heap[i], heap[child] = heap[child], heap[i]
	}
}

// drain sorts the candidates and calls add for each.
func (k *ranking) drain(p *pacer, add func(ref) error) (err error) {
	ranks := make([]*candidate, len(k.candidates)) // pointers are much cheaper to move
	for i := range k.candidates {
		ranks[i] = &k.candidates[i]
	}
	comparisons := 0
	slices.SortFunc(ranks, func(a, b *candidate) int {
		if comparisons++; err == nil && comparisons%comparisonsPerKey == 0 {
			err = p.did(1, 0)
		}
		if err != nil {
			return 0 // a sort cannot be interrupted, but it finishes in linear time once all elements are equal
		}
		return k.compare(a, b)
	})
	for i := 0; i < len(ranks) && err == nil; i++ {
		ranks[i].value = nil
		if err = p.did(1, 0); err == nil {
			err = add(ranks[i].ref)
		}
	}
	return err
}
