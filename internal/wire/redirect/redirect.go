// Package redirect defines the error with which a member sends etcd's Go client to another endpoint.
package redirect

import (
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// Message is the text by which clientv3 recognizes a request that was never sent.
const Message = "there is no connection available"

// Err makes clientv3 repeat any request, even a write, at its next endpoint. It must never follow a proposal.
var Err = status.Error(codes.Unavailable, Message)
