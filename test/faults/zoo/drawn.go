package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/quorumkv/quorumkv/test/internal/planted"
)

// detectInDrawnData requires that the bug's drawn seed fails with the expected message, and passes without the bug.
func (r *runner) detectInDrawnData(ctx context.Context, dir string, b planted.Bug) (string, error) {
	edited, err := r.tree.Build(dir, planted.Server, b.Edits)
	if err != nil {
		return "", err
	}
	out, err := r.runDrawn(ctx, b.Drawn, edited)
	if err == nil {
		return "", fmt.Errorf("the seed passes:\n%s", out)
	}
	at := strings.Index(out, b.Drawn.Failure)
	if at < 0 {
		return "", fmt.Errorf("the seed fails without %q: %w\n%s", b.Drawn.Failure, err, out)
	}
	evidence, _, _ := strings.Cut(out[at:], "\n")

	unedited, err := r.buildUnedited(planted.Server)
	if err != nil {
		return "", err
	}
	if out, err := r.runDrawn(ctx, b.Drawn, unedited); err != nil {
		return "", errors.Join(errors.New("the seed also fails without the bug"), err, errors.New(out))
	}
	return evidence, nil
}

func (r *runner) runDrawn(ctx context.Context, d *planted.Drawn, server string) (output string, err error) {
	cmd := exec.CommandContext(ctx, "go", "test", "-count=1", "-vet=off", "-timeout=20m", "-v", fmt.Sprint("-seeds=", d.Seed))
	cmd.Dir = r.tree.Path(d.Package)
	cmd.Env = append(cmd.Environ(), "QUORUMKV_BIN="+server)
	if d.Package == planted.MemoryLimit {
		cmd.Args = append(cmd.Args, "-run=^TestMemoryLimit$/^drawn-", "-exec="+os.Getenv("CGROUP_EXEC"))
	}
	out, err := cmd.CombinedOutput()
	return string(out), err
}
