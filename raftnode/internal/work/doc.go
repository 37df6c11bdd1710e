// Package work measures for how long work has been unfinished. It has no clock: callers pass the time.
package work
