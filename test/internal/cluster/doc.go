// Package cluster runs real server processes as a cluster on loopback and gives tests a hold on them: start, stop,
// kill, pause, restart, ask who leads, read the logs.
//
// The same harness runs QuorumKV and a real etcd, with the same flags. A test is written once, proven right against
// etcd and then pointed at QuorumKV:
//
//	QUORUMKV_TEST_SERVER=etcd go test ./e2e     # the oracle
//	go test ./e2e                               # bin/quorumkv, or the binary that QUORUMKV_BIN names
//
// A cluster belongs to one test:
//
//	c := cluster.Start(t, cluster.Config{Nodes: 3})
//	c.Nodes[c.Leader()].Kill()
//	c.Nodes[0].Restart()
//
// Every failure inside the harness ends the test through T.Fatalf, so callers on the test's own goroutine need no error
// handling; none of the methods that can fail may be called from another goroutine.
//
// A member of QuorumKV that panics, reports a broken invariant, or exits without the test's doing fails the test (exits.go).
//
// Processes never outlive the test. Cleanup kills them; if the test binary itself dies, by timeout or by signal, the
// kernel does (Pdeathsig, see launch.go).
//
// Goroutines: one launcher per test binary, and for each process one that reads its output and one that waits for it.
// The last two end with the process.
//
// # Environment variables
//
//	QUORUMKV_TEST_SERVER=etcd    runs the end-to-end tests against etcd, where they must also pass
//	QUORUMKV_BIN, QUORUMCTL_BIN  the binaries to test; by default those in bin
//	QUORUMKV_TEST_LOG_LINES      the number of lines that a failed test prints from each server log; default 60
//
// ETCD_BIN, ETCDCTL_BIN, ETCDUTL_BIN, S3SERVER_BIN, KUBE_APISERVER_BIN, KUBECTL_BIN and KUBEADM_BIN name external programs. By default these
// are built with their own dependency versions, into the user's cache directory.
package cluster
