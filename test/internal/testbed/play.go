package testbed

import (
	"context"
	"sync"
	"time"
)

// Begin injects the fault of a step now, into all its members at once, and returns when the fault is in place. It ignores the step's times:
// the fault lasts until end or [Testbed.Heal] is called.
func (b *Testbed) Begin(step Step) (end func()) { return b.endOnHeal(b.inject(step)) }

func (b *Testbed) inject(step Step) (end func()) {
	ends := make([]func(), len(b.Members))
	var injecting sync.WaitGroup
	for i, m := range b.Members {
		if step.On.Has(i) {
			injecting.Go(func() { ends[i] = step.Fault.inject(m, step) })
		}
	}
	injecting.Wait()
	return func() { callAll(ends) }
}

// Play begins and ends each step at its time, counted from now. It returns when the steps that begin at once are in place.
func (b *Testbed) Play(steps []Step) {
	start := time.Now()
	begun, ended := make([]chan struct{}, len(steps)), make([]chan struct{}, len(steps))
	for i, step := range steps {
		begun[i], ended[i] = make(chan struct{}), make(chan struct{})
		b.endOnHeal(inBackground(func(ctx context.Context) {
			defer close(ended[i])
			for j, earlier := range steps[:i] {
				if earlier.competesWith(step) {
					<-ended[j] // a slow stop can outlast its step
				}
			}
			if Sleep(ctx, time.Until(start.Add(step.At))) != nil {
				return
			}
			defer b.inject(step)()
			close(begun[i])
			if step.Lasts() {
				<-ctx.Done()
			} else {
				Sleep(ctx, time.Until(start.Add(step.At+step.For)))
			}
		}))
	}
	for i, step := range steps {
		if step.At == 0 {
			select {
			case <-begun[i]:
			case <-ended[i]:
			}
		}
	}
}

// Heal ends all faults at once, and cancels the steps that have not begun. It starts the members that faults have stopped, and does not wait
// for them.
func (b *Testbed) Heal() {
	b.mu.Lock()
	ends := b.onHeal
	b.onHeal = nil
	b.mu.Unlock()
	callAll(ends)
}

// endOnHeal returns a function that calls end, unless Heal has done so.
func (b *Testbed) endOnHeal(end func()) func() {
	end = sync.OnceFunc(end)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.onHeal = append(b.onHeal, end)
	return end
}

// callAll calls the functions that are not nil at the same time, and waits for them.
func callAll(functions []func()) {
	var calls sync.WaitGroup
	for _, f := range functions {
		if f != nil {
			calls.Go(f)
		}
	}
	calls.Wait()
}

// inBackground runs f in a goroutine. The returned function cancels f and waits for it.
func inBackground(f func(context.Context)) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { f(ctx) })
	return func() {
		cancel()
		running.Wait()
	}
}

// Sleep paces a fault or a load. It returns early, with an error, if ctx ends.
func Sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}
