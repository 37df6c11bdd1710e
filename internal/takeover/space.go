package takeover

import (
	"fmt"
	"io/fs"
	"path/filepath"
	"time"

	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/raftnode/ballast"
	"github.com/quorumkv/quorumkv/storage/datadir"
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

// alarmBallasts is the free space below which raftnode raises the NOSPACE alarm, as a multiple of the ballast.
const alarmBallasts = 2

// checkSpace fails unless the member can store a state of that size beside etcd's files, and then accept writes.
func (p *preparation) checkSpace(bytes int64) error {
	if p.walDir != "" {
		if free, err := env.Dir(p.walDir).Free(""); err == nil && free < spaceMargin {
			return fmt.Errorf("%w: %s needs %d MiB of free space for a new WAL, and has %d MiB. Free some space", ErrRefused, p.walDir,
				spaceMargin>>20, free>>20)
		}
	}
	free, err := p.Files.Free("")
	if err != nil {
		return nil // some file systems do not say
	}
	threshold := alarmBallasts * uint64(max(0, p.BallastBytes))
	if volume, err := p.Files.Capacity(""); err == nil && p.BallastBytes == 0 {
		threshold = alarmBallasts * ballast.For(volume)
	}
	// The files of an earlier attempt are reused or deleted.
	free += sizeBelow(p.path(datadir.NewMember))
	if copied := uint64(bytes) + spaceMargin; free < copied+threshold {
		return fmt.Errorf("%w: %s needs %d MiB of free space for a copy of the data, and %d MiB more to stay above the threshold of the "+
			"NOSPACE alarm, but has %d MiB. Free some space, compact and defragment etcd, or lower --disk-ballast-bytes, which is half the threshold",
			ErrRefused, p.DataDir, copied>>20, threshold>>20, free>>20)
	}
	return nil
}

// sizeBelow returns the size of the readable files below a directory.
func sizeBelow(dir string) (size uint64) {
	_ = filepath.Walk(dir, func(_ string, info fs.FileInfo, err error) error {
		if err == nil && info.Mode().IsRegular() {
			size += uint64(info.Size())
		}
		return nil
	})
	return size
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
