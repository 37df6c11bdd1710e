// Package memorylimit tests that no heavy client kills a member that runs under a cgroup memory limit: `make memory-limit`.
//
// Each case starts a cluster with a data set, sends its load, and restarts the members under the same limit. Every request must end
// with a result or a clear refusal.
package memorylimit
