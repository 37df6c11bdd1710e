// Package audit writes down who did what: a line of JSON for each call. The gate records, and one goroutine writes.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// Invariants:
//
//   - [Log.Record] never waits for a disk, and cannot fail. A disk that is full or hangs costs lines. The next line that is written says
//     how many.
//   - A line has no value and no password. The text of an error is in it only if it is one of etcd's, which are constant.
//   - What clients send is cut, and only its printable ASCII is written as it is. So nobody can forge a line, or fill the memory.
//   - Many equal refusals take the place of one, so a client without permission cannot push out the lines of others.
package audit

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/storage/auth"
)

// Events says which calls are recorded. Refusals always are.
type Events string

// What --audit-events may be.
const (
	Changes Events = "changes" // of users, roles and members
	Writes  Events = "writes"  // and of keys, leases and the state of the cluster
	All     Events = "all"
)

// Entry is a call that has been answered.
type Entry struct {
	Time    time.Time
	Caller  string // the user; "" without a name
	Address string // of the client
	Method  string // full name of a gRPC method, or path of an HTTP request
	// Keys are what the request was about. Changes of users, roles and members have their names here.
	Keys     []auth.Range
	Result   error // nil if the call succeeded
	Revision int64 // of the answer
}

const (
	changesRoom = 1024 // lines that wait to be written, of changes of users, roles and members
	othersRoom  = 4096 // of all other calls
	// refusalTime is how long a refusal waits for equal ones.
	refusalTime = time.Second
	// closeTime is how long Close waits for a disk.
	closeTime = time.Second
)

// Log is an audit log. A nil Log records nothing. All methods may be called from any goroutine.
type Log struct {
	least kind // only refusals are recorded of what counts less
	out   io.WriteCloser
	clock clock

	wake    chan struct{} // has room for one: there is something to do
	closing chan struct{} // closed by Close
	stopped chan struct{} // closed when nothing is written any more
	once    sync.Once

	mu       sync.Mutex
	changes  queue               // guarded by mu
	others   queue               // guarded by mu
	order    uint64              // guarded by mu; of the newest line
	refusals map[string]*refusal // guarded by mu; those that still wait for equal ones
	waiting  []*refusal          // guarded by mu; the same, the oldest first
	failed   error               // guarded by mu; why the last lines were not written
}

// line is an entry on its way to the file.
type line struct {
	order uint64
	text  []byte // without its end, which end adds
	times int    // how many equal refusals it stands for; 0 for any other entry
	lost  int    // how many lines are missing before it
}

// queue has lines that wait for the writer.
type queue struct {
	lines []line
	lost  int // since the last line that found room
}

// refusal is a line that waits for equal refusals.
type refusal struct {
	same string
	line line
	due  time.Time
}

type clock interface {
	Now() time.Time
	After(time.Duration) <-chan time.Time
}

type systemClock struct{}

func (systemClock) Now() time.Time                         { return time.Now() }
func (systemClock) After(d time.Duration) <-chan time.Time { return time.After(d) }

// Open begins to write to a file, or goes on with it.
func Open(file string, events Events) (*Log, error) {
	if _, ok := leastKinds[events]; !ok {
		return nil, fmt.Errorf("audit events %q: must be %s, %s or %s", events, Changes, Writes, All)
	}
	out, err := openFile(file)
	if err != nil {
		return nil, fmt.Errorf("audit log: %w", err)
	}
	return start(out, events, systemClock{}), nil
}

func start(out io.WriteCloser, events Events, clock clock) *Log {
	l := &Log{
		least: leastKinds[events], out: out, clock: clock,
		wake: make(chan struct{}, 1), closing: make(chan struct{}), stopped: make(chan struct{}),
		refusals: map[string]*refusal{},
	}
	go l.run() // ends with Close
	return l
}

// Record adds an entry, of which it keeps nothing.
func (l *Log) Record(e Entry) {
	if l == nil {
		return
	}
	kind, refused := kinds[e.Method], isRefusal(e.Result)
	if kind < l.least && !refused {
		return
	}
	text, same := format(&e, refused)

	l.mu.Lock()
	defer l.mu.Unlock()
	switch {
	case refused:
		l.refuse(text, same)
	case kind == change:
		l.add(&l.changes, line{text: text}, changesRoom)
	default:
		l.add(&l.others, line{text: text}, othersRoom-len(l.waiting))
	}
	select {
	case l.wake <- struct{}{}:
	default: // the writer knows already
	}
}

// add needs l.mu.
func (l *Log) add(q *queue, next line, room int) {
	if len(q.lines) >= room {
		q.lost++
		return
	}
	l.order++
	next.order, next.lost, q.lost = l.order, q.lost, 0
	q.lines = append(q.lines, next)
}

// refuse needs l.mu. A refusal has its place among the other lines from the beginning.
func (l *Log) refuse(text []byte, same string) {
	if r := l.refusals[same]; r != nil {
		r.line.times++
		return
	}
	if len(l.others.lines)+len(l.waiting) >= othersRoom {
		l.others.lost++
		return
	}
	r := &refusal{same: same, line: line{text: text, times: 1}, due: l.clock.Now().Add(refusalTime)}
	l.refusals[same] = r
	l.waiting = append(l.waiting, r)
}

// Problems says what an operator has to correct. There are none as long as all lines are written.
func (l *Log) Problems() []string {
	if l == nil {
		return nil
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	switch lost := l.changes.lost + l.others.lost; {
	case l.failed != nil:
		return []string{fmt.Sprintf("cannot write the audit log: %v", l.failed)}
	case lost > 0:
		return []string{fmt.Sprintf("the audit log dropped %d lines: its disk is too slow or has stalled", lost)}
	}
	return nil
}

// Close writes what is left, unless the disk hangs. What is recorded later is lost.
func (l *Log) Close() {
	if l == nil {
		return
	}
	l.once.Do(func() { close(l.closing) })
	select {
	case <-l.stopped:
	case <-l.clock.After(closeTime):
	}
}

func (l *Log) run() {
	defer close(l.stopped)
	defer l.out.Close()
	w := writer{out: l.out}
	var due <-chan time.Time // when the oldest refusal has waited long enough
	for closing := false; !closing; {
		select {
		case <-l.wake:
		case <-due:
			due = nil
		case <-l.closing:
			closing = true
		}
		lines, others, wait := l.take(closing)
		lines = append(lines, others...)
		slices.SortFunc(lines, func(a, b line) int { return cmp.Compare(a.order, b.order) })
		if len(lines) > 0 {
			err := w.write(lines)
			l.mu.Lock()
			l.failed = err
			l.mu.Unlock()
		}
		if due == nil && wait > 0 {
			due = l.clock.After(wait)
		}
	}
}

// take empties the queues. It also returns how long the next refusal has to wait, or 0 if there is none. Calls wait for it, so it does
// little.
func (l *Log) take(all bool) (changes, others []line, wait time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := l.clock.Now()
	for len(l.waiting) > 0 {
		r := l.waiting[0]
		if wait = r.due.Sub(now); wait > 0 && !all {
			break
		}
		wait = 0
		l.waiting = l.waiting[1:]
		delete(l.refusals, r.same)
		l.add(&l.others, r.line, othersRoom)
	}
	changes, others = l.changes.lines, l.others.lines
	l.changes.lines, l.others.lines = nil, nil
	return changes, others, wait
}
