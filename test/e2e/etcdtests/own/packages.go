//go:build e2e

// Package own names the packages of etcd's tests that package etcdtests builds, with the versions that etcd itself asks for.
package own

import (
	_ "go.etcd.io/etcd/tests/v3/common"
	_ "go.etcd.io/etcd/tests/v3/e2e"
)
