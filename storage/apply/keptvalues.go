package apply

import "github.com/quorumkv/quorumkv/internal/wire/protofield"

// KeepsValues reports whether an encoded request may have a put with ignore_value. What such a request stores is not known before it is
// applied, because the commands before it can enlarge the value. [View.Compress] leaves these requests uncompressed.
func KeepsValues(request []byte) bool {
	switch f, _, ok := protofield.Next(request); {
	case ok && f.Tag == tagRequestPut:
		return putKeepsValue(f.Bytes)
	case ok && f.Tag == tagRequestTxn:
		return txnKeepsValues(f.Bytes)
	}
	return false
}

// hasField reports whether a message has a field that matches, or a field that cannot be read.
func hasField(message []byte, matches func(protofield.Field) bool) bool {
	return !protofield.Each(message, func(f protofield.Field) bool { return !matches(f) })
}

func putKeepsValue(put []byte) bool {
	return hasField(put, func(f protofield.Field) bool { return f.Tag == tagPutIgnoreValue })
}

func txnKeepsValues(txn []byte) bool {
	return hasField(txn, func(f protofield.Field) bool {
		isOp := f.Tag == tagTxnSuccess || f.Tag == tagTxnFailure
		return isOp && hasField(f.Bytes, opKeepsValues)
	})
}

func opKeepsValues(f protofield.Field) bool {
	const tagOpTxn = 4<<3 | 2
	switch f.Tag {
	case tagOpPut:
		return putKeepsValue(f.Bytes)
	case tagOpTxn:
		return txnKeepsValues(f.Bytes)
	}
	return false
}
