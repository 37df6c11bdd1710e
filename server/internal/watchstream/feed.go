package watchstream

import (
	"context"
	"slices"

	"github.com/quorumkv/quorumkv/raftnode"
	"github.com/quorumkv/quorumkv/storage/watch"
)

// Feed connects the goroutines of a handler to their [watch.Stream], which only the Raft loop may touch.
type Feed struct {
	post    func(func())
	stopped <-chan struct{} // closed when the loop runs no more functions
	stream  *watch.Stream   // used on the loop only
	// work is sent by the loop and received by the handler. A capacity of one suffices, because the loop assigns no work
	// before the last one was reported.
	work chan *watch.Work
	// waiting answers do: the number of replies that the client has not been given.
	waiting chan int
}

// OpenFeed opens a stream by calling open on the loop. post runs a function on the loop, until stopped is closed.
func OpenFeed(
	ctx context.Context, post func(func()), stopped <-chan struct{}, open func(func(*watch.Work)) (*watch.Stream, error),
) (*Feed, error) {
	f := &Feed{post: post, stopped: stopped, work: make(chan *watch.Work, 1), waiting: make(chan int, 1)}
	opened := make(chan error, 1)
	post(func() {
		var err error
		f.stream, err = open(func(w *watch.Work) { f.work <- w })
		opened <- err
	})
	select {
	case err := <-opened:
		return f, err
	case <-ctx.Done():
		f.close() // behind the opening
		return nil, ctx.Err()
	case <-stopped:
		return nil, raftnode.ErrStopped
	}
}

// do runs an operation on the stream and returns how many replies wait. Only one goroutine may call it.
func (f *Feed) do(ctx context.Context, op func(*watch.Stream)) (waiting int, err error) {
	f.post(func() {
		op(f.stream)
		f.waiting <- f.stream.Waiting()
	})
	return await(ctx, f, f.waiting)
}

// await waits for a result from the loop.
func await[T any](ctx context.Context, f *Feed, result <-chan T) (value T, err error) {
	select {
	case value = <-result:
	case <-ctx.Done():
		err = ctx.Err()
	case <-f.stopped:
		err = raftnode.ErrStopped
	}
	return value, err
}

// watchers fetches the watchers from the loop a page at a time, and returns nil if the loop runs no more.
func (f *Feed) watchers(ctx context.Context) []watch.Position {
	var pages [][]watch.Position
	var next func() []watch.Position // used on the loop only
	fetched := make(chan []watch.Position, 1)
	for {
		f.post(func() {
			if next == nil {
				next = f.stream.PositionPages()
			}
			fetched <- next()
		})
		page, err := await(ctx, f, fetched)
		if err != nil {
			return nil
		}
		if len(page) == 0 {
			slices.Reverse(pages) // the oldest watchers are on the last page
			return slices.Concat(pages...)
		}
		pages = append(pages, page)
	}
}

// report gives work back and so asks for more.
func (f *Feed) report(w *watch.Work) { f.post(func() { f.stream.Done(w) }) }

// close ends the stream and its watchers.
func (f *Feed) close() {
	f.post(func() {
		if f.stream != nil {
			f.stream.Close()
		}
	})
}
