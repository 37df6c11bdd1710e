package backups

import (
	"fmt"
	"io"
	"sync"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
)

const progressInterval = 10 * time.Second

// logProgress returns a function that reports a slow snapshot. It prints lines and not a bar, because `backup run` usually writes to a log.
func logProgress(out io.Writer) func(chain string, stored, total int64) {
	var mu sync.Mutex
	var current string
	var last time.Time
	return func(chain string, stored, total int64) {
		mu.Lock()
		defer mu.Unlock()
		if chain != current {
			current, last = chain, time.Now()
		}
		if time.Since(last) >= progressInterval {
			last = time.Now()
			fmt.Fprintf(out, "Saved %s of %s of the snapshot\n", output.SizeText(min(stored, total)), output.SizeText(total))
		}
	}
}
