package backup

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"
)

// checkInterval is how often a run looks whether its directory responds, and how long that may take.
const checkInterval = 30 * time.Second

// probe creates and deletes a file in dir.
func probe(dir string) error {
	file, err := os.CreateTemp(dir, "probe-*.part")
	if err != nil {
		return err
	}
	return errors.Join(file.Close(), os.Remove(file.Name()))
}

// watchFolder says when the directory does not respond. Whatever works in it waits then, and cannot say so.
func (r *run) watchFolder(ctx context.Context) {
	for err := ctx.Err(); err == nil; err = sleep(ctx, checkInterval) {
		late := time.AfterFunc(checkInterval, func() {
			r.Trouble(fmt.Errorf("%s does not respond: check its disk or network share", r.To.Dir))
		})
		_ = probe(r.To.Dir) // the writer reports what is wrong
		late.Stop()
	}
}
