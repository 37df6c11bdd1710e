package backups

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"time"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/datadir"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/internal/location"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/backup"
	"github.com/quorumkv/quorumkv/storage/chain"
)

const (
	// readTimeout is how long a disk may take for the next part of a backup. Requests to a bucket have their own timeouts.
	readTimeout = time.Minute
	// cleanupLimit is how long an interrupted command waits for the removal of its temporary files.
	cleanupLimit = 5 * time.Second
)

// examination reads a repository for `backup status`.
type examination struct {
	run    *program.Run
	repo   backup.Repository
	access location.Access
	quick  bool
	named  *chain.Chain // nil for all chains
}

// report ends when a share hangs, because a monitoring job needs to know just that.
func (e examination) report() (report, error) {
	stop := e.run.UntilSignalOrHangup()
	defer stop.Release()
	late := time.NewTimer(readTimeout)
	defer late.Stop()
	timeout := late.C
	if e.repo.Dir == "" {
		timeout = nil
	}
	var r report
	done := make(chan error, 1)
	go func() { // forever, if the share never responds
		var err error
		r, err = e.read(stop.Ctx, func() { late.Reset(readTimeout) })
		done <- err
	}()
	select {
	case err := <-done:
		if stop.Ctx.Err() == nil {
			return r, err
		}
	case <-timeout:
		return report{}, exit.Errorf(datadir.ExitNotDone, "timed out reading %s", e.repo.Dir).
			Hint("check the disk or network share that holds the directory")
	case <-stop.Ctx.Done():
		select {
		case <-done:
		case <-time.After(cleanupLimit):
		}
	}
	e.run.EndedBy = stop.Got
	return report{}, exit.Errorf(stop.ExitCode(), "interrupted")
}

func (e examination) read(ctx context.Context, moves func()) (report, error) {
	began := time.Now() // the marks are read first, so the time that verifying takes does not make them late
	heads, err := e.repo.Heads(ctx)
	wanted := slices.DeleteFunc(slices.Clone(heads), func(h backup.Head) bool { return e.named != nil && h.Name != e.named.Name })
	if err == nil {
		err = e.checkKey(wanted)
	}
	if err != nil {
		return report{}, err
	}
	options := backup.ExamineOptions{Quick: e.quick, Identities: e.access.Identities, TempDir: e.access.TempDir, Moves: moves}
	var total int64
	for _, h := range wanted {
		if h.Manifest != nil {
			total += h.Manifest.Bytes
		}
	}
	if total > 0 && !e.quick {
		bar := e.run.Progress("bytes verified", total)
		defer bar.Finish()
		options.Downloaded = func(bytes int) { bar.Add(bytes) }
	}
	all, err := e.repo.Examine(ctx, wanted, options)
	if err != nil {
		return report{}, err
	}
	r := newReport(e.repo, heads, all, began)
	if e.named == nil {
		r.Conflicts = findConflicts(backup.Lineages(heads))
		r.Current = r.Current && len(r.Conflicts) == 0
	} else if len(all) == 1 && (len(r.Clusters) == 0 || r.Clusters[0].ReplacedBy != "") { // an old chain must be intact, but not recent
		_, r.Current = all[0].Current()
		r.oldChain = true
	}
	return r, nil
}

// checkKey fails if a key was given and does not decrypt the newest chain. Older chains may have an earlier key.
func (e examination) checkKey(heads []backup.Head) error {
	for _, h := range slices.Backward(heads) {
		switch {
		case h.Mark == nil || e.access.Identities.IsEmpty():
		case h.Encrypted():
			return e.access.Identities.Match(h.Manifest.Recipients)
		default:
			e.run.Warnf("the newest chain, %s, is not encrypted", h.Name)
			return nil
		}
	}
	return nil
}

func explainUnread(name string, err error) error {
	if f := location.Explain(name, err, datadir.ExitNotDone); f != nil {
		return f
	}
	f := exit.Errorf(datadir.ExitNotDone, "%w", err)
	switch {
	case errors.Is(err, fs.ErrPermission):
		f.Hint("run the command as the user that runs `quorumctl backup run`")
	case errors.Is(err, fs.ErrNotExist):
		f.Hint("specify the directory that was passed to `quorumctl backup run --to`")
	}
	return f
}
