// Package conditions runs one ordinary workload on QuorumKV and on etcd in poor conditions, and fails if etcd completes a step and QuorumKV
// does not. Run it with "make conditions"; docs/testing.md describes the conditions and the steps.
//
// choice_test.go turns a seed into conditions, and sizes_test.go scales the workload to them. system_test.go sets up a cluster on the
// hosts of package hosts. The steps are in clients_test.go and maintenance_test.go, and verdict_test.go compares their results.
package conditions
