// Package v3lockpb holds the messages and the service of etcd's lock API, generated from lock.proto. etcd publishes them
// only inside its server module, so they are written down here again; names and numbers are the wire format.
//
// This package is meant for users, and later releases keep it compatible.
//
// The descriptors are not in protobuf's global registries, so that a program can also link etcd's copy, which has the same names.
package v3lockpb
