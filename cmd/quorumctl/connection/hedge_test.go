package connection

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestHedge(t *testing.T) {
	const attempts = 3
	for hanging := range int32(attempts + 1) {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			var started atomic.Int32
			_, err := hedge(ctx, attempts, func(ctx context.Context) (struct{}, error) {
				if started.Add(1) <= hanging {
					<-ctx.Done()
				}
				return struct{}{}, ctx.Err()
			})
			if (err == nil) != (hanging < attempts) || started.Load() != min(hanging+1, attempts) {
				t.Errorf("%d attempts hang: got %v after %d attempts", hanging, err, started.Load())
			}
		})
	}
}
