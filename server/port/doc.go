// Package port implements a member's client listeners: it limits connections, and serves gRPC and HTTP on the same port.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
package port
