// Package memorylimit tests that no heavy client kills a member that runs under a cgroup memory limit: `make suite NAME=memory-limit`.
//
// Each case starts a cluster with a data set, sends its load, and restarts the members under the same limit. Every request must end
// with a result or a clear refusal.
//
// A case fails if a member dies or does not restart, or if a request fails. Only the cases that exceed the member's limits may end with a
// rejection. A response that can never fit must be rejected, and a request that fits must succeed for at least one client. A write that
// outlasts the request timeout on a busy machine counts as a result only if it was applied. cases_test.go lists the cases with their sizes.
//
// The cases drawn-SEED play a history of package skewed while a follower is down, and compact it. Their requests may be refused or time out:
//
//	make suite NAME=memory-limit CASE=drawn SEEDS=100..129
//
// In the cases crash-loop-NAME, a fixture has a data directory on which an earlier release runs out of memory at every start. This build must
// open it with every acknowledged write.
//
// Each member runs in a cgroup with a limit of 512 MiB, no swap and no GOMEMLIMIT. The test creates these cgroups below its own, and removes
// them afterwards. With cgroup v1, it needs write access to its own memory cgroup. With cgroup v2, it must be alone in a delegated cgroup, as
// must the suites conditions and random-faults:
//
//	make suite NAME=memory-limit CASE=watch-prev-kv CGROUP_EXEC='systemd-run --user --scope -p Delegate=yes'
package memorylimit
