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
		return !hasUnboundedOp(f.Bytes)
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

func putKeepsValue(put []byte) bool {
	return hasField(put, func(f protofield.Field) bool { return f.Tag == tagPutIgnoreValue })
}

func deletesRange(deletion []byte) bool {
	return hasField(deletion, func(f protofield.Field) bool { return f.Tag == tagDeleteEnd })
}

// hasUnboundedOp applies isUnboundedOp to the operations in both branches of a transaction, and of nested ones.
func hasUnboundedOp(txn []byte) bool {
	return hasField(txn, func(f protofield.Field) bool {
		isOp := f.Tag == tagTxnSuccess || f.Tag == tagTxnFailure
		return isOp && hasField(f.Bytes, func(op protofield.Field) bool {
			if op.Tag == tagOpTxn {
				return hasUnboundedOp(op.Bytes)
			}
			return isUnboundedOp(op)
		})
	})
}

// hasField reports whether a message has a field that matches, or a field that cannot be read.
func hasField(message []byte, matches func(protofield.Field) bool) bool {
	return !protofield.Each(message, func(f protofield.Field) bool { return !matches(f) })
}
