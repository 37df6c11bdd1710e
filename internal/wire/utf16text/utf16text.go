// Package utf16text decodes the UTF-16 that Windows programs write: configuration files, certificates and scripts.
package utf16text

import (
	"bytes"
	"encoding/binary"

	"golang.org/x/text/encoding/unicode"
)

// ByteOrder returns the byte order that a byte order mark at the start of data announces, or nil if there is no UTF-16 mark.
func ByteOrder(data []byte) binary.ByteOrder {
	switch {
	case bytes.HasPrefix(data, []byte("\xff\xfe")):
		return binary.LittleEndian
	case bytes.HasPrefix(data, []byte("\xfe\xff")):
		return binary.BigEndian
	}
	return nil
}

// Decode converts UTF-16 to UTF-8. A byte order mark stays in the text, and invalid surrogates become U+FFFD. An odd byte at the end is
// dropped: it is usually a line break that another program appended.
func Decode(data []byte, order binary.ByteOrder) []byte {
	endianness := unicode.LittleEndian
	if order == binary.BigEndian {
		endianness = unicode.BigEndian
	}
	text, _ := unicode.UTF16(endianness, unicode.IgnoreBOM).NewDecoder().Bytes(data[:len(data)&^1]) // it fails only if a mark is required
	return text
}
