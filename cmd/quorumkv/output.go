package main

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"time"
)

const (
	// outputRoom is how much waits for a slow reader before lines are dropped: some thousand lines.
	outputRoom = 1 << 20
	// lastWordsLimit is how long the end of the process waits for those who read what it wrote.
	lastWordsLimit = time.Second
)

// output passes lines on to a pipe, a terminal or a file, and never lets the writer wait for them: whoever logs may be
// what serves clients. A goroutine of its own writes. While the reader is stuck, lines wait; when there is no more room,
// or the disk is full, they are dropped and counted, and the count is told once lines get through again.
type output struct {
	to     io.Writer
	notice func(missing int) []byte // the line that tells of dropped ones

	mu      sync.Mutex
	waiting []byte        // guarded by mu
	dropped int           // guarded by mu; lines that found no room: they belong behind those that wait
	closed  bool          // guarded by mu
	news    chan struct{} // Write and finish send, carry receives; room for one, which stands for all that is new
	ended   chan struct{} // closed by carry

	missing int  // carry's: lines of which the reader has not been told
	torn    bool // carry's: the last write failed within a line
}

func newOutput(to io.Writer, notice func(missing int) []byte) *output {
	o := &output{to: to, notice: notice, news: make(chan struct{}, 1), ended: make(chan struct{})}
	go o.carry()
	return o
}

// Write always succeeds, and never blocks.
func (o *output) Write(lines []byte) (int, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.closed || len(o.waiting) > 0 && len(o.waiting)+len(lines) > outputRoom {
		o.dropped += countLines(lines)
	} else {
		o.waiting = append(o.waiting, lines...)
	}
	o.wake()
	return len(lines), nil
}

// finish returns when all that the outputs took has been written, or after lastWordsLimit. They drop what comes later.
func finish(outputs ...*output) {
	ctx, cancel := context.WithTimeout(context.Background(), lastWordsLimit)
	defer cancel()
	for _, o := range outputs {
		o.finish(ctx)
	}
}

func (o *output) finish(ctx context.Context) {
	o.mu.Lock()
	o.closed = true
	o.wake()
	o.mu.Unlock()
	select {
	case <-o.ended:
	case <-ctx.Done():
	}
}

func (o *output) wake() {
	select {
	case o.news <- struct{}{}:
	default:
	}
}

// carry writes what waits, until finish.
func (o *output) carry() {
	defer close(o.ended)
	for closed := false; !closed; {
		<-o.news
		o.mu.Lock()
		lines, dropped := o.waiting, o.dropped
		o.waiting, o.dropped, closed = nil, 0, o.closed
		o.mu.Unlock()
		o.pass(lines, dropped)
	}
}

// pass writes lines behind the notice of those that are missing before them. dropped ones are missing behind them.
func (o *output) pass(lines []byte, dropped int) {
	if o.tell() {
		lines = lines[o.put(lines):]
	}
	o.missing += countLines(lines) + dropped
	o.tell()
}

// tell returns whether the reader knows of all that is missing.
func (o *output) tell() bool {
	if o.missing > 0 {
		if notice := o.notice(o.missing); o.put(notice) == len(notice) {
			o.missing = 0
		}
	}
	return o.missing == 0
}

// put returns how much was written. What follows a torn line begins on a new one.
func (o *output) put(lines []byte) int {
	if len(lines) == 0 {
		return 0
	}
	if o.torn {
		if _, err := o.to.Write([]byte("\n")); err != nil {
			return 0
		}
		o.torn = false
	}
	// A logFile reports its own errors. For stdout and stderr there is no other place to report them.
	n, _ := o.to.Write(lines)
	o.torn = 0 < n && n < len(lines) && lines[n-1] != '\n'
	return n
}

func countLines(text []byte) int { return bytes.Count(text, []byte("\n")) }

// sayLast writes the line with which the process ends. A reader that is stuck does not keep it from ending.
func sayLast(to io.Writer, line string) {
	o := newOutput(to, missingText)
	fmt.Fprintln(o, line)
	finish(o)
}

// missingText is the notice for text that people read.
func missingText(missing int) []byte {
	return fmt.Appendf(nil, "(%d lines were dropped: the output was blocked, or the disk was full)\n", missing)
}

// outliveReaders keeps the process alive when whoever reads its standard output or error goes away. By default Go ends a
// program that writes there then. Processes that this one starts are not affected.
func outliveReaders() {
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
}
