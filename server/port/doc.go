// Package port implements a member's client listeners: it limits connections, and serves gRPC and HTTP on the same port.
//
// This package is an implementation detail of QuorumKV and is not meant for users.
//
// The first request of an HTTP/2 connection selects its server, and until then the port acknowledges settings and pings itself (prelude.go).
// While a member is not ready, the port withholds its SETTINGS frame (hold.go). quorumctl is exempt by a mark in its own settings; see package
// apiext.
package port
