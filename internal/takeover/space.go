package takeover

import (
	"fmt"
	"time"
)

// spaceMargin is needed besides a copy of the state, for the first WAL segment.
const spaceMargin = 128 << 20

func (p *preparation) requireSpace(bytes int64) error {
	need := uint64(bytes) + spaceMargin
	if free, err := p.Files.Free(""); err == nil && free < need {
		return fmt.Errorf("%w: %s needs %d MiB of free space for a copy of the data, and has %d MiB. Free some space, and start again",
			ErrRefused, p.DataDir, need>>20, free>>20)
	}
	return nil
}

// progressInterval is the time between two log lines about a long copy.
const progressInterval = 5 * time.Second

// progress logs the start of a copy, and returns the function that counts its bytes.
func (p *preparation) progress(what string, total int64) func(bytes int) {
	p.Logger.Info(what, "bytes", total)
	var done int64
	last := time.Now()
	return func(bytes int) {
		if done += int64(bytes); time.Since(last) >= progressInterval {
			last = time.Now()
			p.Logger.Info(what, "percent", min(99, 100*done/max(1, total)))
		}
	}
}
