// Package survival checks that every watch, lock wait and election that survives a fault on etcd also survives it on QuorumKV, with the
// same events and without unrequested responses.
//
// A seed chooses faults for up to a minute, whether clients use passwords, and the writes, compactions and changes to users before, during
// and after the faults. It also chooses the actors: applications with clientv3 3.4 to 3.7, their options, and the member on which each
// starts. The plan runs on both systems at once. The function exemption lists the accepted differences, and the test counts them.
//
//	make suite NAME=survival                          # the stored plans and 60 seeds
//	make suite NAME=survival SEEDS=3,10..12 PARALLEL=2
//
// Package testbed describes plans and the other options. The test needs root. clientv3 3.4 is not a valid Go module, so it comes from the
// package golang-etcd-server-dev, which has 3.4.23 in Debian 12.
//
// The tests do not cover the delay of watches, TLS or proxies.
package survival
