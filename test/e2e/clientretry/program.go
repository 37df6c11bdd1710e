// Package clientretry pins the undocumented retry rule of etcd's Go client on which --redirect-clients relies. It runs one program,
// built with each supported version of clientv3, against mock servers.
//
// To update a version, run this in the directory client:
//
//	go get -modfile=3.5.mod go.etcd.io/etcd/client/v3@v3.5 && go mod tidy -modfile=3.5.mod
package clientretry

import "github.com/quorumkv/quorumkv/test/internal/cluster"

// moduleFiles has the module file for each minor version of clientv3.
var moduleFiles = map[string]string{"3.5": "3.5.mod", "3.6": "3.6.mod", "3.7": "go.mod"}

// Program returns the path of the client program for a minor version of clientv3, built on first use.
func Program(t cluster.T, version string) string {
	t.Helper()
	return cluster.Compiled(t, "e2e/clientretry/client", "", "clientv"+version, ".", "-modfile="+moduleFiles[version])
}

// Application is like Program, for the command in client/application.
func Application(t cluster.T, version string) string {
	t.Helper()
	return cluster.Compiled(t, "e2e/clientretry/client", "", "application"+version, "./application", "-modfile="+moduleFiles[version])
}
