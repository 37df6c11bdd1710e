// Package v3lockpb holds the messages and the service of etcd's lock API, generated from lock.proto. etcd publishes them
// only inside its server module, so they are written down here again; names and numbers are the wire format.
//
// This package is meant for users, and later releases keep it compatible.
//
// The descriptors are not in protobuf's global registries, so that a program can also link etcd's copy, which has the same names.
package v3lockpb

//go:generate sh -c "cd .. && protoc -I . -I v3lockpb --go_out=. --go_opt=paths=source_relative --go-grpc_out=. --go-grpc_opt=paths=source_relative v3lockpb/lock.proto"
//go:generate sh ../internal/privateproto/patch.sh lock.pb.go
