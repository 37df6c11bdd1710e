package server

import (
	"context"
	"encoding/binary"

	"github.com/quorumkv/quorumkv/server/port"
	"github.com/quorumkv/quorumkv/server/token"
)

// Lock, Campaign and Observe call this member's own services for as long as their client waits, which may be longer than its token
// lasts. Those in-process calls therefore inherit the identity that was verified when the client's call began. As on a stream, it stays
// valid until the user is deleted or gets a new password, and permissions are checked for each call.

// causeProof is the metadata key of that identity: the auth revision in 8 bytes, then the user name. Every in-process call sets it, if
// only to an empty value, so a value that a client sends through the gateway is never the last one.
const causeProof = "quorumkv-cause-proof-bin"

// encodeProof returns the value of causeProof for an in-process call that the caller of ctx causes.
func encodeProof(ctx context.Context) string {
	c := callOf(ctx)
	if c == nil || c.proof.User == "" {
		return ""
	}
	return string(binary.BigEndian.AppendUint64(nil, c.proof.Revision)) + c.proof.User
}

// inheritedProof returns the identity that an in-process call carries. It is empty for a call from the network.
func inheritedProof(ctx context.Context) token.Statement {
	if port.VisitorOf(ctx) != nil {
		return token.Statement{}
	}
	value := lastOf(ctx, causeProof)
	if len(value) <= 8 {
		return token.Statement{}
	}
	return token.Statement{User: value[8:], Revision: binary.BigEndian.Uint64([]byte(value[:8]))}
}
