// Package availability measures what a stock etcd client experiences while a cluster of QuorumKV or etcd has a fault. Run it with
// "make availability"; docs/testing.md describes the options and the columns of its table.
//
// scenarios_test.go lists the faults, which act on the cluster of system_test.go. load_test.go and streams_test.go are the client, and
// record a history. history_test.go measures that history, safety_test.go checks it, and table_test.go formats the results.
package availability
