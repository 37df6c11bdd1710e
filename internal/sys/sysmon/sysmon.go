// Package sysmon lets the overseer of Go's scheduler sleep longer.
//
// That is a thread of its own (sysmon). While others make system calls it looks every 20 µs whether one takes so long that its processor had better
// go to somebody else. A member always writes a log, so its overseer hardly ever rests. On a machine with two processors that runs three members,
// it took a sixth of the processor time of a put.
//
// The overseer has no setting, but the kernel may wake a thread later than it asks for, by the thread's timer slack. A thread has that of
// the one that started it, and the overseer starts before any other code. So the program sets the slack and executes itself once more.
// All threads but the overseer then get their old slack back.
package sysmon
