package drills

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"github.com/quorumkv/quorumkv/cmd/quorumctl/connection"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/drills/live"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/exit"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/output"
	"github.com/quorumkv/quorumkv/cmd/quorumctl/program"
	"github.com/quorumkv/quorumkv/internal/drill"
	"github.com/quorumkv/quorumkv/internal/drill/history"
	drillreport "github.com/quorumkv/quorumkv/internal/drill/report"
)

// rehearse runs a drill from its flags to its exit code.
func (c *commands) rehearse(cmd *cobra.Command, f flags, s drill.Scenario) error {
	if err := f.check(cmd.Flags(), s); err != nil {
		return err
	}
	set, err := c.settings(cmd, &f)
	if err != nil {
		return err
	}
	options := f.options(cmd, s, c.Version)
	options.CommandTimeout = set.CommandTimeout
	folder, err := newReportFolder(f.report, s.Name)
	if err != nil {
		return err
	}
	r := &rehearsal{commands: c, flags: f, scenario: s, options: options, settings: set, stop: c.UntilAnySignal(), view: c.view()}
	defer r.stop.Release()
	defer r.view.Close()
	if s.Observes {
		r.options.Finish = awaitEnter(c.Stdin)
	}
	if f.inject != "" {
		shell := &shellInjector{
			inject: f.inject, heal: f.heal, timeout: f.execTimeout, environ: c.Environ, log: filepath.Join(folder.path, commandLog), say: r.view.Say,
		}
		r.options.Injector = shell
		preventSuspension()
		defer func() {
			if err := shell.Heal(); err != nil { // after a second signal, this waits for the command
				_ = c.Stdout.Flush() // the advice comes last
				fmt.Fprintf(c.Console, "\n%v, so the fault may still be active. Heal it manually:\n  %s\n", err, shell.manualHeal())
			}
		}()
	}
	out, err := r.execute(folder)
	if err != nil {
		folder.abandon()
		return folder.mention(err)
	}
	r.view.Close()
	return r.deliver(out, folder)
}

// awaitEnter returns a channel that the first line of input closes. The end of the input does not, so that the drill can run unattended.
func awaitEnter(in io.Reader) <-chan struct{} {
	allowBackgroundInput()
	pressed := make(chan struct{})
	go func() { // ends with the process
		if _, err := bufio.NewReader(in).ReadString('\n'); err == nil {
			close(pressed)
		}
	}()
	return pressed
}

// settings returns the settings for a running cluster. With --local there are none.
func (c *commands) settings(cmd *cobra.Command, f *flags) (connection.Settings, error) {
	if f.token == "" {
		f.token = c.Variable(tokenVariable)
	}
	if f.local > 0 {
		return connection.Settings{}, c.ApplyEnviron(cmd)
	}
	_, set, err := connection.Prepare(c.Run, cmd, output.NewText)
	return set, err
}

// rehearsal is one drill under way.
type rehearsal struct {
	commands *commands
	flags    flags
	scenario drill.Scenario
	options  drill.Options
	settings connection.Settings
	stop     *program.StopSignal
	view     live.View
}

// outcome is what a drill has to show.
type outcome struct {
	report  *drillreport.Report
	history *history.History
	data    string // folder with the members' data, "" when there is none
	err     error
}

// execute runs the drill, and ends the cluster if it was started for it. The error says why there is no result.
func (r *rehearsal) execute(folder *reportFolder) (out outcome, err error) {
	cluster, err := r.open()
	if err != nil {
		return out, r.beforeIt(err)
	}
	out.data = cluster.Data
	defer func() {
		if cluster.Processes() != nil {
			folder.takeLogs(cluster)
		}
		if closeErr := cluster.Close(); closeErr != nil {
			r.commands.Warnf("%v", closeErr)
		}
	}()
	if _, err := memberVariables("", cluster.Members()); err != nil && r.options.Injector != nil {
		return out, err
	}
	r.options.Connector, r.options.Notes = cluster.Connector, cluster.notes
	r.options.Hurry = r.stop.Again
	rules := newDeadlines(cluster)
	done := make(chan outcome, 1) // room for the outcome, in case the user has left the drill
	go func() {                   // left alone, it ends with the process
		rep, h, err := r.commands.engine.Run(r.stop.Ctx, rules, r.scenario, r.options, r.view)
		done <- outcome{report: rep, history: h, data: cluster.Data, err: err}
	}()
	select {
	case out = <-done:
		return out, r.beforeIt(out.err)
	case <-r.stop.Ctx.Done():
		r.view.Say("stopping: removing the faults and checking the history so far; press Ctrl-C again to exit without a report")
	}
	select {
	case out = <-done:
		return out, r.beforeIt(out.err)
	case <-r.stop.Again:
		r.view.Close()
		if r.options.Injector != nil {
			r.commands.Warnf("exiting as soon as --heal has finished")
		}
		if cleanedUp := cluster.Processes() == nil && arrives(done, cleanupLimit); cleanedUp || r.options.Injector != nil {
			return out, exit.Errorf(r.signalled(), "exited without a report")
		}
		text := rules.text()
		if cluster.Processes() != nil {
			text = "the members of the temporary cluster are killed"
		}
		return out, exit.Errorf(r.signalled(), "exited without removing the faults; %s", text)
	}
}

// cleanupLimit is how long a second signal waits for the drill to delete its keys. It covers the requests that are in flight.
const cleanupLimit = 4 * time.Second

func arrives(done <-chan outcome, limit time.Duration) bool {
	select {
	case <-done:
		return true
	case <-time.After(limit):
		return false
	}
}

func (r *rehearsal) open() (*Cluster, error) {
	if r.flags.local == 0 {
		return r.commands.engine.Reach(r.stop.Ctx, r.settings, r.flags.token)
	}
	r.view.Say(fmt.Sprintf("starting a cluster of %d members", r.flags.local))
	return r.commands.engine.StartLocal(r.stop.Ctx,
		LocalMembers{Count: r.flags.local, TLS: r.flags.tls, Layout: r.flags.layout, Server: r.flags.server, Keep: r.flags.keep, say: r.view.Say})
}

// beforeIt explains an error that leaves no result. After a signal, that is the reason.
func (r *rehearsal) beforeIt(err error) error {
	if err != nil && r.stop.Ctx.Err() != nil && (errors.Is(err, context.Canceled) || errors.Is(err, r.stop.Ctx.Err())) {
		return exit.Errorf(r.signalled(), "interrupted before the drill began")
	}
	return err
}

// signalled is the exit code of a drill that a signal ended.
func (r *rehearsal) signalled() int {
	if r.stop.Got == nil {
		return exitNotRun
	}
	return r.stop.ExitCode()
}

// deliver writes the files, prints the result, and makes an exit code of it.
func (r *rehearsal) deliver(out outcome, folder *reportFolder) error {
	if err := folder.write(out.report, out.history); err != nil {
		return err
	}
	c := r.commands
	places := io.Writer(c.Stdout)
	if r.flags.json {
		places = c.Stderr
		if err := folder.copyReport(c.Stdout); err != nil {
			return err
		}
	} else if err := out.report.Text(c.Stdout, c.coloured(c.Output)); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	lines := folder.lines()
	if r.flags.inject != "" {
		lines = append(lines, "log      "+filepath.Join(folder.path, commandLog))
	}
	if out.data != "" {
		lines = append(lines, "members  "+out.data)
	}
	fmt.Fprintf(places, "\n%s\n", strings.Join(lines, "\n"))
	switch out.report.Verdict {
	case drillreport.Passed:
		return nil
	case drillreport.Interrupted:
		return &exit.Error{Code: r.signalled()}
	default:
		return &exit.Error{Code: exitFailed}
	}
}

// view shows progress on standard error, as a picture if that is a terminal that can be drawn on.
func (c *commands) view() live.View {
	f, ok := c.Console.(*os.File)
	if !ok || !term.IsTerminal(int(f.Fd())) || c.Getenv("TERM") == "dumb" {
		return live.NewPlain(c.Stderr)
	}
	size := func() (width, height int) {
		width, height, err := term.GetSize(int(f.Fd()))
		if err != nil || width == 0 || height == 0 {
			return 80, 24
		}
		return width, height
	}
	return live.NewTerminal(f, size, live.StyleOf(c.Environ))
}

// coloured says whether to write with colours.
func (c *commands) coloured(w any) bool {
	f, ok := w.(*os.File)
	return ok && term.IsTerminal(int(f.Fd())) && c.Getenv("TERM") != "dumb" && live.StyleOf(c.Environ).Color
}
