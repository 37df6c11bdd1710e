// Package guards reports what a member's protective limits do to clients. Each rejected call and each closed connection or stream is
// counted, and logged with the client and the reason at a limited rate.
//
// A limit that fails a gRPC call only marks its error with [Guard.Reject]. The interceptors report the error with which a call ends, so a
// rejection that the member retries by itself is not reported. All other limits report an [Event] themselves, mostly through their client's
// connection.
//
// A new guard needs a case in TestEveryGuardIsReported of package server, and a row in docs/limits.md.
package guards

import (
	"errors"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"
)

// Guard names a protective limit. It is the value of the label and of the log field "guard", so a released name must not change.
type Guard string

// The guards of connections.
const (
	ConnectionLimit    Guard = "connection_limit"
	ConnectionEviction Guard = "connection_eviction"
	SilentConnection   Guard = "silent_connection"
	PingRate           Guard = "ping_rate"
	TLSHandshake       Guard = "tls_handshake"
	Certificate        Guard = "certificate"
	StalledReader      Guard = "stalled_reader"
)

// The guards of HTTP requests.
const (
	RequestTimeout Guard = "request_timeout"
	Host           Guard = "host"
	Origin         Guard = "origin"
)

// The guards of calls.
const (
	Concurrency    Guard = "concurrency"
	RequestSize    Guard = "request_size"
	TxnOps         Guard = "txn_ops"
	RequestMemory  Guard = "request_memory"
	ResponseMemory Guard = "response_memory"
	DeleteMemory   Guard = "delete_memory"
	WatchMemory    Guard = "watch_memory"
	ExpensiveReads Guard = "expensive_reads"
	Backpressure   Guard = "backpressure"
	Space          Guard = "space"
	Logins         Guard = "logins"
	Snapshot       Guard = "snapshot"
	DrillToken     Guard = "drill_token"
)

// messages declares the guards, with the message of each one's log lines.
var messages = map[Guard]string{
	ConnectionLimit:    "rejected a connection",
	ConnectionEviction: "closed a connection to make room for a new one",
	SilentConnection:   "closed a silent connection",
	PingRate:           "closed a connection that sends too many pings",
	TLSHandshake:       "a TLS handshake failed",
	Certificate:        "closed a connection whose certificate is no longer accepted",
	StalledReader:      "closed a connection that does not read its responses",
	RequestTimeout:     "an HTTP request did not arrive in time",
	Host:               "rejected a request for an unknown host name",
	Origin:             "rejected a cross-origin request",
	Concurrency:        "rejected a request because too many are open",
	RequestSize:        "rejected a request that is too large",
	TxnOps:             "rejected a transaction that has too many operations",
	RequestMemory:      "rejected a request for lack of memory",
	ResponseMemory:     "a response does not fit into memory",
	DeleteMemory:       "rejected a request whose deletions do not fit into memory",
	WatchMemory:        "rejected a watch for lack of memory",
	ExpensiveReads:     "rejected an expensive read",
	Backpressure:       "rejected a request because a queue is full",
	Space:              "rejected a write because the quota is reached or a disk is nearly full",
	Logins:             "rejected a password check",
	Snapshot:           "rejected or aborted a snapshot",
	DrillToken:         "rejected a drill request",
}

// Reject marks err as a rejection by g. The result has the text and the gRPC status of err.
func (g Guard) Reject(err error) error { return &rejection{err, g} }

type rejection struct {
	error
	guard Guard
}

func (r *rejection) Unwrap() error              { return r.error }
func (r *rejection) GRPCStatus() *status.Status { return status.Convert(r.error) }

// Of returns the guard that has caused err, if any. It also knows etcd's errors for limits. It compares those by identity, so that it does
// not match the copy which an in-process client, such as the lock service, gets of an error that has been reported already.
func Of(err error) (g Guard, ok bool) {
	switch err {
	case nil:
		return "", false
	case rpctypes.ErrGRPCRequestTooLarge:
		return RequestSize, true
	case rpctypes.ErrGRPCTooManyOps:
		return TxnOps, true
	case rpctypes.ErrGRPCRequestTooManyRequests:
		return Backpressure, true
	case rpctypes.ErrGRPCNoSpace:
		return Space, true
	}
	if r, ok := errors.AsType[*rejection](err); ok {
		return r.guard, true
	}
	return "", false
}
