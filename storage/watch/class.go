package watch

import "github.com/quorumkv/quorumkv/storage/mvcc"

// class is the due watchers of one Work that get the same events. The events are found, held and encoded once for all of them.
type class struct {
	filter
	members []*Due
	events  []Event
	bytes   int // of events, encoded
	// deferred says that the class gets nothing in this batch.
	deferred bool
}

// filter decides which events a watcher gets, and in which form.
type filter struct {
	spec Spec // with the first revision that was not given as Start
	// oldest is the lowest revision whose state may appear as a previous value.
	oldest    int64
	replaying bool
}

func filterOf(d *Due) filter {
	f := filter{spec: Spec{Key: d.Spec.Key, End: d.Spec.End, Start: d.Next, Options: d.Spec.Options & (NoPut | NoDelete | PrevKV)}}
	f.replaying = d.replaying
	if d.Spec.Has(PrevKV) && d.oldest >= d.Next {
		f.oldest = d.oldest
	}
	return f
}

func (f *filter) wants(e *mvcc.Event) bool { return e.Rev.Main >= f.spec.Start && f.spec.wants(e) }

// wantsPrevious reports whether an event comes with the pair that it replaced.
func (f *filter) wantsPrevious(e *mvcc.Event) bool {
	return f.spec.Has(PrevKV) && (e.Delete || e.KV.Version > 1) && e.Rev.Main-1 >= f.oldest
}

// eventFraming is the most that the tags, lengths and type of an event take in a WatchResponse.
const eventFraming = 20

// encodedBytes is an upper bound of an event's size in a WatchResponse. It reads only the index.
func (f *filter) encodedBytes(v *mvcc.View, e *mvcc.Event) int {
	size := eventFraming + mvcc.KeyValueSize(e.KV)
	if f.wantsPrevious(e) {
		size += v.SizeBefore(e.KV.Key, e.Rev.Main)
	}
	return size
}

// A watcher that had caught up is behind again when it lags by more than behindRevisions, and a batch has more than behindEvents for it.
// The first condition alone would hold for any watcher after a pause of a busy member, and the second after a large group commit.
const (
	behindRevisions = 1000
	behindEvents    = 128
)

// behindResponses is the number of responses from which several equal watchers of one stream are behind, however recent the events are.
// etcd merges revisions once 128 responses wait for a stream.
const behindResponses = 1024

func (k *class) isBehind(revision int64) bool {
	lags := revision-k.spec.Start > behindRevisions && len(k.events) > behindEvents
	floods := len(k.members) > 1 && len(k.members)*len(k.events) > behindResponses
	return k.replaying || lags || floods
}

// deliver moves the members on to a revision. If they get events, it appends a response for each.
func (k *class) deliver(w *Work, next int64, hasEvents bool, responses []Response) []Response {
	if next <= k.spec.Start {
		return responses
	}
	behind := k.isBehind(w.revision)
	k.spec.Start, w.advanced = next, true
	lastEvent := next - 1 // the events of a Large revision are not kept
	if n := len(k.events); n > 0 {
		lastEvent = k.events[n-1].Rev.Main
	}
	for _, d := range k.members {
		d.Next = next
		if hasEvents {
			d.lastEvent = lastEvent
			responses = append(responses, Response{ID: d.ID, Fragment: d.Spec.Has(Fragment), Events: k.events, Revision: next - 1, Live: !behind})
		}
	}
	return responses
}

// fewClasses is the number of classes up to which comparing a key with each is cheaper than a lookup.
const fewClasses = 8

// classes finds the classes that a key may concern.
type classes struct {
	all []*class
	// keys and spans index all, if it has more than fewClasses.
	keys  map[string][]*class
	spans intervals[*class]
}

// classify sorts the chosen watchers into classes.
func classify(due []Due, chosen func(*Due) bool) (c classes) {
	byFilter := map[filter]*class{}
	var k *class
	for i := range due {
		d := &due[i]
		if !chosen(d) {
			continue
		}
		if f := filterOf(d); k == nil || k.filter != f {
			if k = byFilter[f]; k == nil {
				k = &class{filter: f}
				byFilter[f] = k
				c.all = append(c.all, k)
			}
		}
		k.members = append(k.members, d)
	}
	if len(c.all) > fewClasses {
		c.index()
	}
	return c
}

func (c *classes) index() {
	c.keys = make(map[string][]*class, len(c.all))
	for _, k := range c.all {
		if s := &k.spec; s.End == "" {
			c.keys[s.Key] = append(c.keys[s.Key], k)
		} else {
			c.spans.insert(&interval[*class]{keyRange: keyRange{s.Key, s.End}, value: k})
		}
	}
}

// visit calls f for at least the classes whose range has the key, until f returns false.
func (c *classes) visit(key []byte, f func(*class) bool) {
	candidates := c.all
	if c.keys != nil {
		candidates = c.keys[string(key)]
	}
	for _, k := range candidates {
		if !f(k) {
			return
		}
	}
	c.spans.visit(key, f)
}
