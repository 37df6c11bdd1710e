// Package v3electionpb holds the messages and the service of etcd's election API, generated from election.proto. See
// package v3lockpb for why it is here. Its descriptors are not in protobuf's global registries either.
//
// This package is meant for users, and later releases keep it compatible.
package v3electionpb
