// Package bootstrap decides how a member starts, and carries that decision out.
//
// A start has three phases:
//
//  1. [Inspect] reads the data directory once, and changes nothing.
//  2. [Decide] is a pure function of the flags, the directory and the evidence from the network. It returns what to do, or a question. The
//     caller answers the question (probe.go) and decides again. An ordinary restart contacts no other member.
//  3. [Start] acts: it restarts the member, bootstraps or joins a cluster, takes over from etcd, or forces a new cluster. [DryRun] makes
//     the checks of the same action instead.
//
// Two rules hold for every combination of inputs, and decide_test.go checks all combinations:
//
//   - An empty store is never served where data was expected. A directory with any trace of data is not bootstrapped, and neither is a
//     member whose flags ask to join.
//   - A member that can know of a live cluster never starts a second one.
//
// Some evidence of a live cluster appears only once the member listens, when that cluster's members call it. The [Guard] applies the second
// rule to those calls, and delays a member that could serve alone until they have had time to arrive.
package bootstrap
