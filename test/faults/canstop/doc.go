// Package canstop tests `quorumctl status --can-stop` by acting on its answer. It needs root, for package testbed.
//
// A seed chooses three or five members, up to three lasting faults of links and disks, sometimes an earlier outage, and a member or zone.
// The test asks whether that member or zone can be stopped, and then stops it regardless. It fails if writes do not continue after an
// approval, or if a cluster without faults gets a refusal. A refusal after which writes continue is counted as needless, although some
// faults, such as a frozen data volume, would stop the writes later. Latent faults take effect just before the stop: a member with a
// deleted or unwritable directory is killed, and a stateful firewall drops the open connections too.
//
//	make suite NAME=can-stop                           # the stored plans and 100 seeds
//	make suite NAME=can-stop SEEDS=3,10..12 PARALLEL=4
//
// Package testbed describes plans and the other options.
package canstop
