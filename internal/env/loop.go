package env

import "runtime"

const (
	// crowdClients is how many waiting clients are a crowd. Each function of a batch counts as one client.
	crowdClients = 48
	// crowdWakes is for how many wakes the loop counts as crowded after it has seen a crowd.
	crowdWakes = 256
)

// loop turns the crank behind [Env.Post].
type loop struct {
	mail *mailbox[func()]
	// crowded is for how many more wakes the loop calls yield, which lets other threads have its processor.
	crowded int
	yield   func()
}

func newLoop() *loop {
	l := &loop{mail: newMailbox[func()](), yield: yieldThread}
	l.mail.gather = l.gather
	return l
}

// post queues f. After stop it does nothing.
func (l *loop) post(f func()) { l.mail.put(f) }

// run executes posted functions in order until stop; whatever was posted before stop still runs.
func (l *loop) run() {
	for batch, ok := l.mail.take(nil); ok; batch, ok = l.mail.take(batch) {
		l.crowd(len(batch))
		for i, f := range batch {
			batch[i] = nil // what f holds is garbage as soon as it has run, not when the batch ends
			f()
		}
	}
}

// crowd notes that so many clients wait.
func (l *loop) crowd(clients int) {
	if clients >= crowdClients {
		l.crowded = crowdWakes
	}
}

// gather lets those run that are about to post. Go runs a goroutine that was woken before all that were ready, and Linux does the same
// with threads. So the loop would take each request alone, though each turn has a cost of its own, and on a follower sends a message.
//
// Where nothing else is ready, no time is lost. Beside a program that never rests, a thread that yields waits for milliseconds. That is
// little for a crowd of clients, which wait for each other anyway, and too much for a few.
func (l *loop) gather() {
	if l.crowded > 0 {
		l.crowded--
		l.yield()
	}
	runtime.Gosched()
}

func (l *loop) stop() { l.mail.close() }
