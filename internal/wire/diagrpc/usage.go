package diagrpc

import (
	"bytes"
	"context"
	"fmt"
	"strings"
	"unicode/utf8"

	clientv3 "go.etcd.io/etcd/client/v3"
	"google.golang.org/grpc"
)

// Limits of a [UsageRequest] and its response.
const (
	MaxLimit      = 2000
	MaxDepth      = 16
	MaxSeparators = 8
	MaxNameBytes  = 1024
)

// Usage reports the space that the keys with a prefix take. The caller needs read permission on the request's range.
func Usage(ctx context.Context, conn grpc.ClientConnInterface, r *UsageRequest, options ...grpc.CallOption) (*UsageResponse, error) {
	return invoke[UsageResponse](ctx, conn, UsageMethod, r, options)
}

// UsageRequest selects the keys to measure, and how to group them.
type UsageRequest struct {
	Prefix []byte `json:"prefix"`
	// From and End, if set, narrow the range of the prefix. End is exclusive.
	From []byte `json:"from"`
	End  []byte `json:"end"`
	// Depth is the number of levels of prefixes below Prefix. A level ends with one of the ASCII characters in Separators, by default
	// a slash. The first character of a level never ends it.
	Depth      int    `json:"depth"`
	Separators string `json:"separators"`
	// WithKeys adds the keys that are directly in Prefix to the entries.
	WithKeys bool `json:"withKeys"`
	// Limit bounds the entries, and Top each of the two lists of keys.
	Limit int `json:"limit"`
	Top   int `json:"top"`

	Serializable bool `json:"serializable"`
}

// Validate checks the limits of a request.
func (r *UsageRequest) Validate() error {
	switch {
	case r.Depth < 0 || r.Depth > MaxDepth:
		return fmt.Errorf("the depth must be between 0 and %d", MaxDepth)
	case min(r.Limit, r.Top) < 0 || max(r.Limit, r.Top) > MaxLimit:
		return fmt.Errorf("the number of prefixes or keys to list must be between 0 and %d", MaxLimit)
	case len(r.Separators) > MaxSeparators || strings.ContainsFunc(r.Separators, func(c rune) bool { return c >= utf8.RuneSelf }):
		return fmt.Errorf("the separators must be at most %d ASCII characters", MaxSeparators)
	}
	return nil
}

// Range returns the keys of the request as in a range request. Neither result is empty.
func (r *UsageRequest) Range() (key, end []byte) {
	key, end = []byte{0}, []byte(clientv3.GetPrefixRangeEnd(string(r.Prefix)))
	for _, from := range [][]byte{r.Prefix, r.From} {
		if bytes.Compare(from, key) > 0 {
			key = from
		}
	}
	unbounded := func(end []byte) bool { return len(end) == 0 || bytes.Equal(end, []byte{0}) }
	if !unbounded(r.End) && (unbounded(end) || bytes.Compare(r.End, end) < 0) {
		end = r.End
	}
	return key, end
}

// UsageResponse describes the store at one revision. Its lists are sorted, largest first.
type UsageResponse struct {
	Revision        int64 `json:"revision"`
	CompactRevision int64 `json:"compactRevision"` // 0 before the first compaction
	// QuotaUsed is the total of the whole store plus LeaseBytes. Quota is 0 if it is disabled.
	Quota      int64 `json:"quota"`
	QuotaUsed  int64 `json:"quotaUsed"`
	LeaseBytes int64 `json:"leaseBytes"`

	Total Size `json:"total"`
	// Entries include everything below them, as in du. Omitted counts the entries beyond the limit.
	Entries       []Entry `json:"entries"`
	Omitted       int     `json:"omitted"`
	LargestKeys   []Entry `json:"largestKeys"`
	MostRewritten []Entry `json:"mostRewritten"`
}

// Size is the space that keys take, counted as the quota does: before compression, and with the metadata of each revision.
type Size struct {
	Keys         int64 `json:"keys"`         // without deleted keys
	LiveBytes    int64 `json:"liveBytes"`    // current revisions
	HistoryBytes int64 `json:"historyBytes"` // older revisions and tombstones that have not been compacted
	Revisions    int64 `json:"revisions"`    // current and older
}

// Bytes is the share of the quota.
func (s Size) Bytes() int64 { return s.LiveBytes + s.HistoryBytes }

// Entry is a prefix or a key.
type Entry struct {
	Name      []byte `json:"name"`
	Truncated bool   `json:"truncated,omitempty"` // Name has only the first MaxNameBytes
	Key       bool   `json:"key,omitempty"`
	Version   int64  `json:"version,omitempty"` // of a key
	Size
}
