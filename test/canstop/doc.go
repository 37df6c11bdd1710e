// Package canstop tests `quorumctl status --can-stop` by acting on its answer. It needs root, for package hosts.
//
// A seed chooses three or five members, up to three lasting faults of links and disks, and a member or zone. The test asks whether that
// member or zone can be stopped, and then stops it regardless. It fails if writes do not continue after an approval, or if a cluster
// without faults gets a refusal. A refusal after which writes continue is counted as needless, although some faults, such as a frozen
// data volume, would stop the writes later.
//
//	make can-stop                           # the named seeds and 100 others
//	make can-stop SEEDS=3,10..12 PARALLEL=4
//	make can-stop COMMIT=0fd1b59c SEEDS=24  # a wrong approval by the programs of 0.2.0
//
// A seed repeats the plan, but not the timing or the members' IDs.
package canstop
