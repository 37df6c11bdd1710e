// Package etcdtests runs etcd's own tests of members, users, --force-new-cluster and watch latency on QuorumKV, unchanged, as its authors have
// published them. They start quorumkv where they look for etcd, and quorumctl for etcdctl.
//
// Only some of etcd's tests start processes. Those that run etcd inside the test are told anew in package e2e: clusterapi_test.go and
// reconfigure_test.go.
//
// It takes six minutes, most of it waiting:
//
//	make suite NAME=etcd-tests
//
// etcd's tests use fixed ports, and URLs where they expect nobody. So they get a loopback network of their own, and nothing of this machine is
// within their reach.
//
// The folder own is a module that has the versions which etcd's tests ask for.
//
// etcd's in-process tests are not run.
package etcdtests
