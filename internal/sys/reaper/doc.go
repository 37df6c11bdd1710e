// Package reaper tracks and signals the processes that a command has started, also after the command has ended.
//
// On Linux, this process becomes a child subreaper, so the orphaned descendants of the command become its children. Unlike a process
// group, that needs no change to the command's terminal, and includes descendants that begin a session of their own. On other systems,
// no descendant is found.
package reaper
