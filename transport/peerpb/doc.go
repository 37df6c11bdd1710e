// Package peerpb holds the wire messages between nodes, generated from peer.proto. They are plain data: any package may
// use them.
//
// This package is meant for users, and later releases keep it compatible.
package peerpb
