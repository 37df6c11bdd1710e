package archive

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"path"
	"regexp"
	"strconv"
	"time"

	"github.com/quorumkv/quorumkv/storage/chain"
)

const encryptedSuffix = ".age"

var (
	chainPattern   = regexp.MustCompile(`^(.*)-[0-9a-f]{8}$`)
	segmentPattern = regexp.MustCompile(`^([0-9]{8,9})-([0-9]{1,18})-[0-9a-f]{32}\.revs(\.age)?$`)
)

// NewChain returns a chain with a name that no other process uses.
func NewChain(began time.Time, cluster uint64) chain.Chain {
	var suffix [4]byte
	rand.Read(suffix[:])
	c := chain.New(began, cluster)
	c.Name += "-" + hex.EncodeToString(suffix[:])
	return c
}

// ParseChain returns the chain with that name. ok is false for other names, including the names of plain chains.
func ParseChain(name string) (c chain.Chain, ok bool) {
	match := chainPattern.FindStringSubmatch(name)
	if match == nil {
		return c, false
	}
	c, ok = chain.Parse(match[1])
	c.Name = name
	return c, ok
}

func withSuffix(name string, encrypted bool) string {
	if encrypted {
		return name + encryptedSuffix
	}
	return name
}

func baseName(c chain.Chain, encrypted bool) string {
	return withSuffix(path.Join(c.Name, chain.BaseName), encrypted)
}

func manifestName(c chain.Chain) string { return path.Join(c.Name, chain.CompleteName) }

// segmentID is the name of a segment, and what the name says.
type segmentID struct {
	name     string
	number   int
	revision int64 // the last one in this segment or before it
}

// beforeFirst stands for the predecessor of a chain's first segment.
func beforeFirst(c chain.Chain) segmentID { return segmentID{name: c.Name} }

// next returns the ID of the segment that follows s and is stored as these bytes.
func (s segmentID) next(revision int64, stored []byte, encrypted bool) segmentID {
	position := fmt.Sprintf("%08d-%d", s.number+1, revision)
	hash := sha256.New()
	fmt.Fprintf(hash, "%s\n%s\n", s.name, position)
	hash.Write(stored)
	return segmentID{withSuffix(fmt.Sprintf("%s-%x.revs", position, hash.Sum(nil)[:16]), encrypted), s.number + 1, revision}
}

func parseSegment(name string) (s segmentID, ok bool) {
	match := segmentPattern.FindStringSubmatch(name)
	if match == nil {
		return s, false
	}
	s.name = name
	s.number, _ = strconv.Atoi(match[1]) // the pattern bounds both numbers
	s.revision, _ = strconv.ParseInt(match[2], 10, 64)
	return s, true
}
