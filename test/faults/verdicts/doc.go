// Package verdicts tests the verdicts of drills. It plays an operator who causes the faults of `quorumctl drill`, correctly or not, and compares
// each report with what has really happened. A plan draws:
//
//   - the drill: observe, or failover or split-brain with --inject;
//   - the staging: the right fault, none, a partial one, one that ends early, or one on the wrong member;
//   - the aftermath: a full recovery, a dead member, a restore, or older copies of the data directories;
//   - the setting: QuorumKV or etcd, HAProxy, TLS with passwords, foreign writes with compactions, and round trips of up to 200 ms.
//
// A drill must report a violation exactly if writes were lost, and must count them. Otherwise it must pass exactly if the fault was staged
// correctly and all members recovered. A missed threshold for a duration is accepted, because the machine may be busy.
//
//	make suite NAME=verdicts SEEDS=1..100 PARALLEL=8
//	make suite NAME=verdicts PLANS=restore REPORTS=/tmp/reports
//
// The suite hidden-failures runs built-in drills through a proxy, which from a drawn time on makes a drawn member fail in a way that the
// drill has not injected: an outage, a silent watch, leases that never expire, no hash, a lock without fencing, or half a transfer. Such a
// drill must not pass, and one without a failure must. The suite drill-memory measures a member that runs a long drill for the web UI.
//
// Package testbed describes the other options. The test needs root and HAProxy.
//
// The tests do not cover failures that begin after the last request.
package verdicts
