package connection

import (
	"context"
	"time"
)

const hedgeDelay = 700 * time.Millisecond

// hedge returns the first result of up to that many concurrent attempts. It starts another attempt after each hedgeDelay without a result.
func hedge[T any](ctx context.Context, attempts int, attempt func(context.Context) (T, error)) (T, error) {
	type result struct {
		value T
		err   error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan result, max(attempts, 1))
	for started := 1; ; started++ {
		go func() {
			value, err := attempt(ctx)
			results <- result{value, err}
		}()
		var next <-chan time.Time
		if started < attempts {
			next = time.After(hedgeDelay)
		}
		select {
		case r := <-results:
			return r.value, r.err
		case <-next:
		}
	}
}
