// Package testbed runs a cluster of QuorumKV or etcd on the hosts of package hosts, and injects faults into it. The suites availability,
// conditions, canstop and survival share it, and add their own clients and verdicts.
//
//	bed := testbed.New(t, testbed.Config{Plan: plan, Cluster: cluster.Config{Program: cluster.QuorumKV(t)}})
//	bed.Start()
//	bed.AssignRoles()
//	bed.Play(plan.Steps)
//	// Observe the cluster.
//	bed.Heal()
//
// faults.go lists all faults. A suite draws from that list by a fault's properties, so a new entry needs no change in the suites.
//
// # Plans
//
// A plan has up to four steps, which can overlap and end. In this one, a follower restarts while the leader's disk hangs:
//
//	members: 3
//	steps:
//	  - sigterm on 2 for 4s
//	  - hung-syncs on 0 at 2s
//
// A step has this form:
//
//	FAULT [STRENGTH] on MEMBERS [to MEMBERS] [at TIME] [for DURATION]
//
// MEMBERS is "all" or a list such as "1,2". Member 0 is the leader before the first step. "to" names the other ends for a fault of single
// links, by default the next member. A step without a duration lasts until the suite heals the cluster. Each suite adds the settings of its
// clients to the plan. A plan determines neither the timing nor the lost packets.
//
// # Running plans
//
// The suites conditions, faults, can-stop, survival and verdicts run their stored plans, and plans that they draw from seeds. These options
// of "make suite" select others:
//
//	SEEDS=3,10..12        the plans that these seeds draw
//	PLANS='hung-*,a.yaml' stored plans by name or pattern, and files, which are relative to the repository's root
//	PLANS='*'             all stored plans
//	COMMIT=6487ac05       an earlier build in place of the current one
//
// # Storing a plan
//
// A seed changes its meaning whenever a fault is added, so a regression case is a file in the suite's testdata. A failed run prints its plan.
// Save it with a comment on the product's fault, the commit that has the fault, and a part of the suite's message:
//
//	# Commit f55bf04e (0.3.0) fails with "of the puts".
//
// To check that a plan still finds its fault after a change to the testbed or a suite, run it on that commit:
//
//	make suite NAME=random-faults PLANS=liveness-hung-leader COMMIT=f55bf04e
package testbed
