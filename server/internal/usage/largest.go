package usage

import (
	"fmt"

	"github.com/quorumkv/quorumkv/internal/cli/display"
	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/storage/mvcc"
)

// largestDepth is the number of levels that Largest looks at.
const largestDepth = 6

// Largest returns the prefix or key that best explains the size of the store: the longest one that holds more than half of it, or else the
// largest at the top level. It returns nil if no prefix or key holds a hundredth.
func Largest(v *mvcc.View) (*diagrpc.Entry, error) {
	var best *diagrpc.Entry
	for _, separators := range []string{"/", "/:._-"} { // the second pass is for keys such as session:1234
		// Entries above half of the store are nested, so there is at most one on each level.
		r, err := Summarize(v, &diagrpc.UsageRequest{Depth: largestDepth, Separators: separators, Limit: largestDepth, Top: 1})
		if err != nil {
			return nil, err
		}
		var dominant *diagrpc.Entry
		for _, e := range append(r.Entries, r.LargestKeys...) {
			if e.Bytes() > v.LiveBytes()/2 {
				dominant = &e
			} else if e.Bytes() >= v.LiveBytes()/100 && (best == nil || e.Bytes() > best.Bytes()) {
				best = &e
			}
		}
		if dominant != nil {
			return dominant, nil
		}
		if best != nil && best.Bytes() > v.LiveBytes()/10 {
			break
		}
	}
	return best, nil
}

// Describe returns a clause about the result of Largest in a store of total bytes.
func Describe(e *diagrpc.Entry, total int64) string {
	name, share := display.Key(string(e.Name)), fmt.Sprintf("%s (%s of the store)", display.Bytes(e.Bytes()), display.Percent(e.Bytes(), total))
	if e.Key {
		return fmt.Sprintf("the largest key is %s with %s in %d revisions", name, share, e.Revisions)
	}
	if e.Keys == 0 {
		return fmt.Sprintf("the largest prefix is %s with %s in deleted keys", name, share)
	}
	return fmt.Sprintf("the largest prefix is %s with %s in %d keys", name, share, e.Keys)
}
