package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/spf13/pflag"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/settings"
	"github.com/quorumkv/quorumkv/internal/env"
	"github.com/quorumkv/quorumkv/server"
)

// dryRunFlag is not a setting: an environment variable or a configuration key would keep a service from ever starting.
const dryRunFlag = "dry-run"

var errDryRun = errors.New("the dry run found problems that prevent the start. Nothing was changed")

// dryRun prints what runServer would do with the same flags and environment.
func dryRun(ctx context.Context, out io.Writer, flags *pflag.FlagSet) error {
	cfg, warnings, err := settings.Load(flags, os.Environ(), namedEtcd())
	if err != nil {
		printList(out, "Problems", lines(usageError{err}))
		fmt.Fprintln(out, "\nThe data directory and the other members are checked once the settings are valid.")
		if _, temporary := errors.AsType[settings.DiscoveryError](err); temporary {
			return errDryRun
		}
		return usageError{errDryRun}
	}
	report := server.DryRun(ctx, cfg)
	for _, name := range cfg.LogOutputs {
		if !slices.Contains([]string{"default", "stderr", "stdout"}, name) {
			report.Problems = append(report.Problems, env.CheckWritable(name, false))
		}
	}
	var problems []string
	for _, problem := range report.Problems {
		if problem != nil {
			problems = append(problems, oneLine(explain(problem, cfg)))
		}
	}
	dir, err := filepath.Abs(cfg.DataDir)
	if err != nil {
		return err
	}
	fmt.Fprintf(out, "Member:          %s\nData directory:  %s\nA start would:   %s\n", display.Text(cfg.Name), display.Text(dir), report.Action)
	printList(out, "Found", report.Facts)
	printList(out, "Warnings", slices.Concat(warnings, report.Warnings))
	printList(out, "Problems", problems)
	if len(problems) > 0 {
		return errDryRun
	}
	fmt.Fprintln(out, "\nThe dry run found nothing that prevents this start. Nothing was changed.")
	return nil
}

func printList(out io.Writer, title string, items []string) {
	if len(items) > 0 {
		fmt.Fprintf(out, "\n%s:\n", title)
	}
	for _, item := range items {
		fmt.Fprintf(out, "- %s\n", display.Text(item))
	}
}
