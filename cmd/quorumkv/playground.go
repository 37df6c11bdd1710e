package main

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/cli/shellword"
	"github.com/quorumkv/quorumkv/internal/local/control"
)

const defaultClusterDir = "cluster.quorumkv"

// The actions of the commands that break and heal a running local cluster.
const (
	killAction, startAction, pauseAction, cutAction, healAction = "kill", "start", "pause", "cut", "heal"
)

// leaderName stands for the current leader among the names of members.
const leaderName = "leader"

// newPlaygroundCommands returns the subcommands of `quorumkv cluster`, which its launcher carries out.
func newPlaygroundCommands() (commands []*cobra.Command) {
	for _, c := range []struct{ action, short, long, example string }{
		{killAction, "Kill members of the running local cluster", "kill ends the members with SIGKILL, as in a crash.", " leader"},
		{startAction, "Start killed members of the running local cluster again",
			"start runs the members again with their data, and waits until they serve if the cluster has a quorum.", " n1"},
		{pauseAction, "Pause members of the running local cluster", "pause stops the members' processes with SIGSTOP, until heal.", " n2"},
		{cutAction, "Partition members of the running local cluster from the others",
			"cut drops all peer traffic between the named members and the others, until heal or for an hour. The named members\n" +
				"still reach each other, and clients still reach all members.", " leader n2"},
		{healAction, "End all pauses and cuts of the running local cluster", "heal ends all pauses and cuts. It starts no killed member.", ""},
	} {
		dir := defaultClusterDir
		cmd := &cobra.Command{
			Use: c.action + " [flags]", Short: c.short, Long: c.long, Example: "  quorumkv cluster " + c.action + c.example,
			ValidArgsFunction: cobra.NoFileCompletions,
			RunE: func(cmd *cobra.Command, names []string) error {
				return sendCommand(cmd, dir, control.Request{Action: c.action, Names: names, Program: os.Args[0], Flags: dirFlag(dir)})
			},
		}
		if c.action != healAction {
			cmd.Use = c.action + " NAME... [flags]"
			cmd.Long += "\n\nNAME is a member's name, such as n1, or leader."
		}
		cmd.Flags().StringVar(&dir, "data-dir", dir, "directory of the running cluster")
		if err := cmd.MarkFlagDirname("data-dir"); err != nil {
			panic(err)
		}
		commands = append(commands, cmd)
	}
	return commands
}

// dirFlag returns the flag that selects a cluster, with a leading space, or "" for the default.
func dirFlag(dir string) string {
	if filepath.Clean(dir) == defaultClusterDir {
		return ""
	}
	return " --data-dir " + shellword.Quote(dir)
}

// commandLine returns a subcommand of `quorumkv cluster` as the sender of a request would type it.
func commandLine(caller control.Request, words string) string {
	return shellword.Quote(caller.Program) + " cluster " + words + caller.Flags
}

func sendCommand(cmd *cobra.Command, dir string, request control.Request) error {
	switch takesNames := request.Action != healAction; {
	case takesNames && len(request.Names) == 0:
		return usageError{fmt.Errorf("cluster %s needs a member's name, as in: %s", request.Action, commandLine(request, request.Action+" n1"))}
	case !takesNames && len(request.Names) > 0:
		return usageError{fmt.Errorf("cluster heal ends all pauses and cuts, and takes no name: %s", commandLine(request, healAction))}
	}
	notice := time.AfterFunc(askLimit, func() { fmt.Fprintln(cmd.ErrOrStderr(), "waiting for the launcher; see its terminal") })
	response, err := control.Send(cmd.Context(), dir, request)
	notice.Stop()
	if errors.Is(err, control.ErrNoLauncher) {
		return noLauncher(dir, request)
	}
	if err != nil {
		return err
	}
	if _, err := io.WriteString(cmd.OutOrStdout(), display.Lines(response.Output)); err != nil || response.Error == "" {
		return err
	}
	return errors.New(response.Error)
}

func noLauncher(dir string, caller control.Request) error {
	launch := shellword.Quote(caller.Program) + " cluster" + caller.Flags
	if exists(filepath.Join(dir, layoutFile)) {
		return fmt.Errorf("the cluster in %s is not running\nstart it in another terminal: %s", dir, launch)
	}
	return fmt.Errorf("there is no local cluster in %s\nchange to the directory in which you started it, give its --data-dir, or start one: %s",
		dir, launch)
}
