package apply

import "github.com/quorumkv/quorumkv/internal/wire/protofield"

// ownRequest is the first byte of a request that is not one of etcd's: no message of protobuf begins with 0. The second byte is its
// kind. Never change one.
const ownRequest = 0

const (
	kindCheck  = 1
	kindReport = 2
	kindChange = 3
	kindClaim  = 4
	kindUpdate = 5

	kindTokenKey = 6

	kindEnableCompression = 7
	kindCompressed        = 8
)

func isOwn(request []byte) bool { return len(request) > 0 && request[0] == ownRequest }

func hasKind(request []byte, kind byte) bool {
	return len(request) > 1 && request[0] == ownRequest && request[1] == kind
}

// IsAboutMembers tells whether a request of our own concerns members.
func IsAboutMembers(request []byte) bool { return isOwn(request) && LevelOf(request) == levelMembers }

// IsCheck reports whether a command compares histories: it changes nothing that clients can see.
func (c *Command) IsCheck() bool { return isOwn(c.Request) && LevelOf(c.Request) == 0 }

// The fields of an InternalRaftRequest that are about users and roles have numbers from firstAuthField on, and below endAuthField.
const firstAuthField, endAuthField = 1000, 1300

// LevelOf returns the lowest cluster version (feature level) that can apply a request. It is 0 for most requests.
func LevelOf(request []byte) int {
	switch {
	case len(request) < 2:
		return 0
	case request[0] != ownRequest:
		return levelOfEtcds(request)
	case request[1] >= kindChange && request[1] <= kindUpdate:
		return levelMembers
	case request[1] == kindTokenKey:
		return levelUsers
	case request[1] == kindEnableCompression, request[1] == kindCompressed:
		return levelCompression
	}
	return 0
}

func levelOfEtcds(request []byte) int {
	for len(request) > 0 && request[0] >= 0x80 { // fields below 16 come first, and have tags of one byte
		f, rest, ok := protofield.Next(request)
		if number := f.Tag >> 3; ok && number >= firstAuthField && number < endAuthField {
			return levelUsers
		}
		request = rest // behind a header
	}
	return 0
}
