// Package canstop tests what quorumctl says about a cluster's health. It needs root, for package testbed.
//
// The tests do not cover intermittent faults.
//
// # The answers of --can-stop
//
// TestCanStop acts on the answer. A seed chooses three or five members, up to three lasting faults of links and disks, sometimes an earlier outage, and a member or zone.
// The test asks whether that member or zone can be stopped, and then stops it regardless. It fails if writes do not continue after an
// approval, or if a cluster without faults gets a refusal. A refusal after which writes continue is counted as needless, although some
// faults, such as a frozen data volume, would stop the writes later. Latent faults take effect just before the stop: a member with a
// deleted or unwritable directory is killed, and a stateful firewall drops the open connections too.
//
//	make suite NAME=can-stop                           # the stored plans and 100 seeds
//	make suite NAME=can-stop SEEDS=3,10..12 PARALLEL=4
//
// # The health commands
//
// TestHealthCommands stages a lasting situation (situation_test.go), and runs status, doctor, top, --can-stop and endpoint health with one
// endpoint and with all. It fails if a command says something untrue, misses a fault that the members it can find would show, or raises a
// false alarm. The truth comes from the plan, and from the test's own puts through each member. An overloaded machine has real faults, such
// as slow links, which the test takes for false alarms.
//
//	make suite NAME=health-commands                            # the stored plans and 100 seeds
//	make suite NAME=health-commands PLANS='*' COMMIT=7115c3f4  # the faults of 0.4.0
//
// Package testbed describes plans and the other options.
package canstop
