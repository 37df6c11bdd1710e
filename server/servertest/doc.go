// Package servertest starts QuorumKV members and clusters inside a Go test, as net/http/httptest starts HTTP servers.
//
// [Start] runs one member. [StartCluster] runs several, which a test can stop, restart and partition to see how its own code handles
// failover and split brain. The members are real servers with temporary data directories and free loopback ports. They stop when the test
// ends, and a test that fails gets the end of the server log. Tests may run in parallel.
//
// The functions and methods report errors with Fatalf, so call them from the goroutine that runs the test.
//
// This package is meant for users, and later releases keep it compatible.
package servertest
