package main

import "slices"

// table has every suite. The minutes are for two cores and a warm build cache.
var table = slices.Concat(groups, scripts)

// everyday are the suites that pass on a machine that lacks the prerequisites of some of their parts.
var everyday = []string{"test", "presubmit", "ci"}

// groups are the suites that consist of others. Regression tests with fixed seeds belong to the release gate. A search passes only by luck,
// and belongs to soak. A measurement depends on the machine, and belongs to measurements.
var groups = []suite{
	{name: "test", minutes: 5, what: "make test, which needs only Go",
		parts: []string{"format", "unit-short", "sim SEEDS=1..10 FLOOR=false COUNTS=false", "e2e-short"}},
	{name: "presubmit", minutes: 20, what: "make presubmit",
		parts: []string{"test", "sim SEEDS=11..500 CORPUS=true FLOOR=false", "vet", "lint", "models", "unit", "compare"}},

	// The parts of release have no options, because a result is saved under its suite's name.
	{name: "release", minutes: 300, what: "the release gate, which can be resumed",
		parts: []string{"ci", "sim", "race", "scaling", "fuzz", "zoo", "upgrade", "disks", "health", "drills", "parity", "deploy"}},
	{name: "ci", minutes: 60, what: "make test-full, which CI runs", parts: []string{
		"presubmit", "chart", "dist-tools", "ansible-lint", "workflows", "e2e", "drills-short", "haproxy", "harnesses", "testbed",
		"bench-rows RUN=^TestRows$ PREFIX=txn-300",
		"memory-limit RUN=^TestMemoryLimit$/^(large-lists|drawn-21)$",
		"power-loss QUICK=true",
		"verdicts RUN=^TestVerdicts$ SEEDS=3,9 PLANS=restore,partition-ends-early",
		"never-worse EVENTS=isolated-follower,paused-member",
		"drills-docker",
	}},
	{name: "upgrade", minutes: 12, what: "the previous release, the data of all releases, and takeovers from etcd",
		parts: []string{"releases", "takeover KILLS=3"}},
	{name: "disks", minutes: 33, what: "power cuts, full disks and little memory",
		parts: []string{"power-loss CASE=./(ext4|btrfs)", "full-disk SKIP=^TestProcedures$/(btrfs|overlay)", "memory-limit"}},
	{name: "health", minutes: 10, what: "what the health commands say, and whether they approve a stop",
		parts: []string{"can-stop PLANS=* SEEDS=1..33", "health-commands PLANS=* SEEDS=1..33"}},
	{name: "drills", minutes: 22, what: "the failover and split-brain drills at full length, and whether their verdicts are true", parts: []string{
		"drills-full RUN=^Test(Scenarios|FiveMembers)$/^(failover|split-brain)$",
		"verdicts PLANS=* SEEDS=1..30",
		"hidden-failures PLANS=* SEEDS=1..40",
	}},
	{name: "parity", minutes: 52, what: "that clients do no worse than on etcd",
		parts: []string{"never-worse", "states", "survival PLANS=*", "conditions PLANS=*", "random-faults PLANS=*"}},
	{name: "deploy", minutes: 46, what: "the packages, the manual's procedures, and other systems on top of QuorumKV",
		parts: []string{"packages", "machines", "kubernetes", "alerts", "patroni", "ansible SCENARIOS=bootstrap,replace,restore,upgrade"}},

	{name: "measurements", minutes: 180, what: "what make bench ALL=true adds; needs an idle machine", parts: []string{
		"time-limits", "availability", "stability", "placement", "departures", "bench-rows", "bench-kubernetes", "takeover-pause",
		"restore-at-scale", "drill-memory",
	}},
	{name: "soak", minutes: 65, what: "make soak: searches on new seeds", parts: []string{
		"soak-sim SOAK=15m", "soak-compare SOAK=10m", "soak-lifecycle SOAK=10m", "soak-locks SOAK=5m", "soak-skewed", "can-stop",
	}},
	{name: "soak-long", minutes: 570, what: "what make soak ALL=true adds: the other searches, and all that the release gate only samples", parts: []string{
		"health-commands", "survival", "verdicts", "hidden-failures", "conditions", "random-faults", "fuzz FUZZTIME=2m", "zoo BUG=.*", "zoo DRAWN=true",
		"drills-full", "drills-external", "takeover", "power-loss CASE=./xfs", "full-disk RUN=^TestProcedures$/(btrfs|overlay)",
		"ansible", "kubeadm", "etcd-tests", "endurance",
	}},
}
