package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/snapfile"
)

const (
	// probeBytes is how much is written to see whether a directory takes anything.
	probeBytes = 1 << 20
	// checkInterval is how often a run looks whether its directory responds, and how long that may take.
	checkInterval = 30 * time.Second
)

// probe writes and deletes a file in dir, which has room for so many bytes. With 0, the file stays empty.
func probe(dir string, bytes int64) error {
	file, err := os.CreateTemp(dir, "probe-*.part")
	if err != nil {
		return err
	}
	if bytes > 0 {
		if err = snapfile.Reserve(file, bytes); err == nil {
			_, err = file.Write(make([]byte, min(bytes, probeBytes)))
			err = errors.Join(err, file.Sync())
		}
	}
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}

// watchFolder says when the directory does not respond. Whatever works in it waits then, and cannot say so.
func (r *run) watchFolder(ctx context.Context) {
	for err := ctx.Err(); err == nil; err = sleep(ctx, checkInterval) {
		late := time.AfterFunc(checkInterval, func() {
			r.Trouble(fmt.Errorf("%s does not respond: check its disk or network share", r.To.Dir))
		})
		_ = probe(r.To.Dir, 0) // the writer reports what is wrong
		late.Stop()
	}
}
