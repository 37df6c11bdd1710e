package archive

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/quorumkv/quorumkv/internal/backup/encryption"
	"github.com/quorumkv/quorumkv/internal/backup/objstore"
	"github.com/quorumkv/quorumkv/storage/chain"
)

var (
	chainPattern   = regexp.MustCompile(`^(.*)-[0-9a-f]{8}$`)
	segmentPattern = regexp.MustCompile(`^([0-9]{8,9})-([0-9]{1,18})-([0-9a-f]{32})(?:-([0-9a-f]{8}))?\.revs(\.age)?$`)
)

// NewChain returns a chain with a name that no other process uses.
func NewChain(began time.Time, cluster uint64) chain.Chain {
	c := chain.New(began, cluster)
	c.Name += fmt.Sprintf("-%08x", rand.Uint32())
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
		return name + encryption.Suffix
	}
	return name
}

// HasEncrypted reports whether the listing of a chain has an encrypted object.
func HasEncrypted(entries []objstore.Entry) bool {
	return slices.ContainsFunc(entries, func(e objstore.Entry) bool { return strings.HasSuffix(e.Name, encryption.Suffix) })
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
	hash     string
	parent   string // the link of the previous segment; "" in version 1
	size     int64  // from the listing
}

// beforeFirst stands for the predecessor of a chain's first segment.
func beforeFirst(c chain.Chain) segmentID { return segmentID{name: c.Name, hash: "00000000"} }

// link is how the next segment refers to s.
func (s segmentID) link() string { return s.hash[:8] }

// hashNext returns the hash of the segment that follows s and is stored as these bytes.
func (s segmentID) hashNext(revision int64, stored []byte) string {
	hash := sha256.New()
	fmt.Fprintf(hash, "%s\n%08d-%d\n", s.name, s.number+1, revision)
	hash.Write(stored)
	return hex.EncodeToString(hash.Sum(nil)[:16])
}

// nameNext returns the name of that segment.
func (s segmentID) nameNext(revision int64, stored []byte, encrypted bool) string {
	return withSuffix(fmt.Sprintf("%08d-%d-%s-%s.revs", s.number+1, revision, s.hashNext(revision, stored), s.link()), encrypted)
}

func parseSegment(name string) (s segmentID, ok bool) {
	match := segmentPattern.FindStringSubmatch(name)
	if match == nil {
		return s, false
	}
	s.name, s.hash, s.parent = name, match[3], match[4]
	s.number, _ = strconv.Atoi(match[1]) // the pattern bounds both numbers
	s.revision, _ = strconv.ParseInt(match[2], 10, 64)
	return s, true
}

// branch returns the segments of a listing in order, without the abandoned ones: those that neither lead to the manifest's last segment
// nor continue it.
func branch(entries []objstore.Entry, promised segmentID) (kept []segmentID) {
	var all []segmentID
	for _, e := range entries {
		if id, ok := parseSegment(e.Name); ok && !e.IsDir {
			id.size = e.Size
			all = append(all, id)
		}
	}
	slices.SortStableFunc(all, func(a, b segmentID) int { return cmp.Compare(a.number, b.number) })
	if promised.parent == "" { // version 1 has one writer
		return all
	}
	tip, continues := promised, map[string]bool{promised.link(): true}
	for _, id := range all {
		if id.number > promised.number && continues[id.parent] {
			if continues[id.link()] = true; id.revision >= tip.revision {
				tip = id
			}
		}
	}
	want, next := "", tip.link() // the links of the segment with the current number, and of the one before it
	for _, id := range slices.Backward(all) {
		switch last := len(kept) - 1; {
		case id.number > tip.number:
		case last < 0 || kept[last].number != id.number:
			kept, want, next = append(kept, id), next, id.parent
		case id.link() == want:
			kept[last], next = id, id.parent
		}
	}
	slices.Reverse(kept)
	return kept
}
