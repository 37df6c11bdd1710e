package apply

import "github.com/quorumkv/quorumkv/internal/wire/protofield"

const (
	tagRequestDelete     = 5<<3 | 2
	tagRequestLeaseGrant = 8<<3 | 2
	tagOpTxn             = 4<<3 | 2
)

// SizeBoundsEffect reports whether an encoded request is known to store little more than it carries. The effect of any other request may
// depend on the state, which the commands before it can enlarge, so it is known only once the request is applied.
func SizeBoundsEffect(request []byte) bool {
	if isOwn(request) { // View.Compress compresses only bounded requests, and the others change one small record
		return true
	}
	switch f, _, ok := protofield.Next(request); {
	case !ok:
		return false
	case f.Tag == tagRequestPut:
		return !putKeepsValue(f.Bytes)
	case f.Tag == tagRequestDelete:
		return !deletesRange(f.Bytes)
	case f.Tag == tagRequestTxn:
		return !hasOp(f.Bytes, isUnboundedOp)
	default:
		return f.Tag == tagRequestLeaseGrant
	}
}

func isUnboundedOp(op protofield.Field) bool {
	switch op.Tag {
	case tagOpRange:
		return false
	case tagOpPut:
		return putKeepsValue(op.Bytes)
	case tagOpDelete:
		return deletesRange(op.Bytes)
	}
	return true
}

// KeepsValues reports whether an encoded request may have a put with ignore_value.
//
// Deprecated: Use [SizeBoundsEffect], which covers all requests.
func KeepsValues(request []byte) bool {
	switch f, _, ok := protofield.Next(request); {
	case ok && f.Tag == tagRequestPut:
		return putKeepsValue(f.Bytes)
	case ok && f.Tag == tagRequestTxn:
		return hasOp(f.Bytes, func(op protofield.Field) bool { return op.Tag == tagOpPut && putKeepsValue(op.Bytes) })
	}
	return false
}

func putKeepsValue(put []byte) bool {
	return hasField(put, func(f protofield.Field) bool { return f.Tag == tagPutIgnoreValue })
}

func deletesRange(deletion []byte) bool {
	return hasField(deletion, func(f protofield.Field) bool { return f.Tag == tagDeleteEnd })
}

// hasOp reports whether an operation in either branch of a transaction, or of a nested one, matches.
func hasOp(txn []byte, matches func(op protofield.Field) bool) bool {
	return hasField(txn, func(f protofield.Field) bool {
		isOp := f.Tag == tagTxnSuccess || f.Tag == tagTxnFailure
		return isOp && hasField(f.Bytes, func(op protofield.Field) bool {
			if op.Tag == tagOpTxn {
				return hasOp(op.Bytes, matches)
			}
			return matches(op)
		})
	})
}

// hasField reports whether a message has a field that matches, or a field that cannot be read.
func hasField(message []byte, matches func(protofield.Field) bool) bool {
	return !protofield.Each(message, func(f protofield.Field) bool { return !matches(f) })
}
