// Package busy finds out below which prefixes most happens.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// A prefix ends with a slash; each request counts for the first three of its key. At most some 1,000 requests a second are looked at, and the
// others are estimated. Memory is bounded: when there are too many prefixes, the ones with the fewest requests are forgotten.
package busy

import (
	"bytes"
	"cmp"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"
)

const (
	depth     = 3
	mostBytes = 256 // of a prefix; a longer one is not told apart from others that begin like it
	// window is how long a period lasts. The present one and the one before count.
	window = time.Minute
	// kept is how many prefixes there may be at a time, and left what remains of them when there are more.
	kept, left = 2000, 1000
	// batch is after how many looks the share of requests that are looked at is adapted.
	batch        = 256
	tooFast      = 250 * time.Millisecond
	tooSlow      = 2 * time.Second
	largestShare = 1 << 16
)

// Counts are those of a prefix, or how many there are per second.
type Counts struct {
	Reads, Writes, BytesRead, BytesWritten float64
}

func (c Counts) times(n float64) Counts {
	return Counts{c.Reads * n, c.Writes * n, c.BytesRead * n, c.BytesWritten * n}
}

// Add adds others to them.
func (c *Counts) Add(o Counts) {
	c.Reads += o.Reads
	c.Writes += o.Writes
	c.BytesRead += o.BytesRead
	c.BytesWritten += o.BytesWritten
}

func (c Counts) calls() float64 { return c.Reads + c.Writes }

// Prefix is a busy one.
type Prefix struct {
	Name string // "" for keys without a slash
	Counts
}

// Counter counts. Its methods may be called from anywhere.
type Counter struct {
	every atomic.Uint32 // one request of so many is looked at, a power of two; 0 stands for 1

	mu            sync.Mutex
	looks         int
	batchBegan    time.Time
	began         time.Time // of now
	now, earlier  map[string]*Counts
	earlierLasted time.Duration
}

// Look reports whether a request is to be noted, and for how many it then stands.
func (c *Counter) Look() (of uint32, ok bool) {
	of = max(1, c.every.Load())
	return of, of == 1 || rand.Uint32()&(of-1) == 0
}

// Note counts one request for a key, or for the range that begins there, at a time. It stands for as many as [Counter.Look] has said.
func (c *Counter) Note(at time.Time, key []byte, one Counts, of uint32) {
	one = one.times(float64(of))
	c.mu.Lock()
	defer c.mu.Unlock()
	c.turn(at)
	if c.looks++; c.looks%batch == 0 {
		c.adapt(at)
	}
	for name := range prefixes(key) {
		counts := c.now[string(name)]
		if counts == nil {
			if len(c.now) >= kept {
				c.forget()
			}
			counts = new(Counts)
			c.now[string(name)] = counts
		}
		counts.Add(one)
	}
}

// turn begins a period if it is time.
func (c *Counter) turn(at time.Time) {
	if c.now != nil && at.Sub(c.began) < window {
		return
	}
	c.earlier, c.earlierLasted = c.now, min(at.Sub(c.began), window)
	if at.Sub(c.began) >= 2*window { // nothing happened for a whole one
		c.earlier, c.earlierLasted = nil, 0
	}
	c.now, c.began = make(map[string]*Counts), at
}

// adapt looks at fewer requests when there are many.
func (c *Counter) adapt(at time.Time) {
	every := max(1, c.every.Load())
	switch took := at.Sub(c.batchBegan); {
	case took < tooFast:
		every = min(every*2, largestShare)
	case took > tooSlow:
		every = max(every/2, 1)
	}
	c.every.Store(every)
	c.batchBegan = at
}

// forget keeps the busier half.
func (c *Counter) forget() {
	calls := make([]float64, 0, len(c.now))
	for _, counts := range c.now {
		calls = append(calls, counts.calls())
	}
	slices.Sort(calls)
	limit := calls[len(calls)-left]
	for name, counts := range c.now {
		if counts.calls() <= limit {
			delete(c.now, name)
		}
	}
}

// prefixes yields those for which a key counts.
func prefixes(key []byte) func(yield func([]byte) bool) {
	return func(yield func([]byte) bool) {
		key = key[:min(len(key), mostBytes)]
		end := 0
		for range depth {
			from := end
			if end == 0 && len(key) > 0 && key[0] == '/' {
				from++ // it belongs to the first name
			}
			i := bytes.IndexByte(key[from:], '/')
			if i < 0 {
				break
			}
			if end = from + i + 1; !yield(key[:end]) {
				return
			}
		}
		if end == 0 {
			yield(nil)
		}
	}
}

// Busiest returns the prefixes with the most requests, with numbers per second of the last one or two minutes.
func (c *Counter) Busiest(at time.Time, most int) (found []Prefix) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.now == nil {
		return nil
	}
	c.turn(at)
	seconds := max(1, (c.earlierLasted + at.Sub(c.began)).Seconds())
	sum := make(map[string]Counts)
	for _, period := range []map[string]*Counts{c.earlier, c.now} {
		for name, counts := range period {
			s := sum[name]
			s.Add(*counts)
			sum[name] = s
		}
	}
	for name, counts := range sum {
		found = append(found, Prefix{name, counts.times(1 / seconds)})
	}
	Sort(found)
	return found[:min(len(found), most)]
}

// Sort puts the busiest first.
func Sort(list []Prefix) {
	slices.SortFunc(list, func(a, b Prefix) int {
		return cmp.Or(cmp.Compare(b.calls(), a.calls()), strings.Compare(a.Name, b.Name))
	})
}

// Telling leaves out a prefix if nearly all below it happens in one place, which is in the list as well.
func Telling(list []Prefix) []Prefix {
	return slices.DeleteFunc(slices.Clone(list), func(p Prefix) bool {
		return slices.ContainsFunc(list, func(q Prefix) bool {
			return p.Name != "" && len(q.Name) > len(p.Name) && strings.HasPrefix(q.Name, p.Name) && q.calls() >= 0.9*p.calls()
		})
	})
}
