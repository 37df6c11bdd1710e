// Package external tests the drills with real faults: observe, and --inject with --heal. The tests run in their own network and mount
// namespaces. The flag -short omits the longer ones.
//
// The tests cannot download etcd in their namespace, so "make suite NAME=drills-external" builds it first. Without make, run
// `go run -C test ./internal/programs etcd etcdutl etcd3.5 etcd3.6` once.
package external
