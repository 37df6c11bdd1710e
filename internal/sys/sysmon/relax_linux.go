package sysmon

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// slack is also how long a disk may keep a processor from other work.
const slack = 2 * time.Millisecond

// before is the variable that tells the program of the slack it had before it executed itself.
const before = "QUORUMKV_TIMER_SLACK_BEFORE"

// Relax executes the program once more, with the same arguments, and returns in the new one. Where that cannot be done it
// returns at once, and the overseer stays as it is. It has to come before anything that a program loses when it is replaced.
func Relax() {
	if text, again := os.LookupEnv(before); again {
		os.Unsetenv(before)
		if old, err := strconv.Atoi(text); err == nil {
			giveBack(old)
		}
		return
	}
	old, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	if err != nil || setSlack(int(slack)) != nil {
		return
	}
	_ = executeAgain(append(os.Environ(), fmt.Sprintf("%s=%d", before, old))) // returns only if it failed
	_ = setSlack(old)
}

func executeAgain(environ []string) error {
	program, err := os.Executable()
	if err != nil {
		return err
	}
	if path, err := exec.LookPath(os.Args[0]); err == nil && same(path, program) {
		program = path // the system's list of processes has the name that the user gave
	}
	args, err := os.ReadFile("/proc/self/cmdline") // os.Args lacks the secrets
	if err != nil {
		return err
	}
	return unix.Exec(program, strings.Split(strings.TrimSuffix(string(args), "\x00"), "\x00"), environ)
}

func same(a, b string) bool {
	first, err := os.Stat(a)
	if err != nil {
		return false
	}
	second, err := os.Stat(b)
	return err == nil && os.SameFile(first, second)
}

// threads are more than a member mostly needs. What the overseer starts itself has its slack, which it does only when no thread is idle.
const threads = 16

// giveBack sets the slack of all threads but the overseer, and with it that of those that they start. A thread can only set its own. So as many
// goroutines hold one each at the same time; the overseer runs none.
func giveBack(old int) {
	_ = setSlack(old)
	var holding, done sync.WaitGroup
	holding.Add(threads)
	for range threads {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			_ = setSlack(old)
			holding.Done()
			holding.Wait()
		})
	}
	done.Wait()
}

func setSlack(ns int) error { return unix.Prctl(unix.PR_SET_TIMERSLACK, uintptr(ns), 0, 0, 0) }
