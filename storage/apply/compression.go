package apply

import (
	"github.com/quorumkv/quorumkv/internal/wire/compression"
)

// levelCompression is the level from which on requests in the log and values in the state file may be compressed.
const levelCompression = 3

// Compresses reports whether compression is enabled in the cluster. It cannot be disabled again.
func (v *View) Compresses() bool { return v.Roster.Level >= levelCompression }

// EnableCompressionRequest returns the command that enables compression. The command itself does nothing: the leader raises the level before
// it proposes the command. The proposer must check the caller's permission.
func EnableCompressionRequest() []byte { return []byte{ownRequest, kindEnableCompression} }

// EnablesCompression reports whether a request is [EnableCompressionRequest].
func EnablesCompression(request []byte) bool { return hasKind(request, kindEnableCompression) }

// IsCompressed reports whether [View.Compress] has compressed a request.
func IsCompressed(request []byte) bool { return hasKind(request, kindCompressed) }

// compressedPrefix precedes the block of a compressed request.
var compressedPrefix = []byte{ownRequest, kindCompressed}

// Compress returns the form in which to propose an encoded InternalRaftRequest. It compresses a large put or transaction if compression is
// enabled and [SizeBoundsEffect] holds, and returns any other request unchanged. v may be nil.
//
// The level of an applied view is committed, so a compressed request always follows the entry that raised the level.
func (v *View) Compress(request []byte) []byte {
	if len(request) < compression.MinBytes || v == nil || !v.Compresses() || request[0] != tagRequestPut && request[0] != tagRequestTxn {
		return request
	}
	if !SizeBoundsEffect(request) { // the leader does not look inside a compressed request
		return request
	}
	if compressed, ok := compression.Append(nil, compressedPrefix, request); ok {
		return compressed
	}
	return request
}

// ExpandedSize is the length of a request before compression, which is the memory that applying it takes.
func ExpandedSize(request []byte) int {
	if IsCompressed(request) {
		if n, err := compression.ExpandedLen(request[len(compressedPrefix):]); err == nil {
			return n
		}
	}
	return len(request)
}

// Expand is the inverse of [View.Compress]. It returns [ErrMalformedRequest] if a compressed request cannot be expanded.
func Expand(request []byte) ([]byte, error) {
	if !IsCompressed(request) {
		return request, nil
	}
	expanded, err := compression.Expand(nil, request[len(compressedPrefix):])
	if err != nil {
		return nil, ErrMalformedRequest
	}
	return expanded, nil
}

// executeCompressed carries out a compressed request. It accepts only puts and transactions, because [LevelOf] and the scan for pending
// changes of leases and users do not look inside.
func (m *Machine) executeCompressed(request []byte, want bool) (Response, error) {
	expanded, err := Expand(request)
	if err != nil {
		return Response{}, err
	}
	r := m.decode(expanded)
	if r.GetPut() == nil && r.GetTxn() == nil {
		return Response{}, ErrMalformedRequest
	}
	return m.executeRequest(r, want)
}
