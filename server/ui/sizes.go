package ui

import (
	"context"
	"time"

	"github.com/quorumkv/quorumkv/internal/wire/diagrpc"
	"github.com/quorumkv/quorumkv/internal/wire/uiapi"
)

// sizesTimeout is how long a listing waits for its sizes, which queue behind other expensive reads.
const sizesTimeout = 3 * time.Second

// measure adds sizes to one page of a folder. It scans only the index of that page's keys. If the scan fails, the entries have no size,
// which is better than no listing.
func (u *UI) measure(ctx context.Context, q uiapi.ListRequest, l uiapi.Listing) {
	ctx, cancel := context.WithTimeout(ctx, sizesTimeout)
	defer cancel()
	from, end := bounds(q)
	usage, err := diagrpc.Usage(ctx, u.Calls, &diagrpc.UsageRequest{
		Prefix: q.Folder, From: from, End: earlier(end, l.Next), Depth: 1, WithKeys: true, Limit: diagrpc.MaxLimit, Serializable: true,
	})
	if err != nil {
		return
	}
	sizes := make(map[string]diagrpc.Size, len(usage.Entries))
	for _, e := range usage.Entries {
		if !e.Truncated {
			sizes[string(e.Name)] = e.Size
		}
	}
	for i, e := range l.Entries {
		size := sizes[string(e.Key)]
		l.Entries[i].Bytes, l.Entries[i].HistoryBytes = size.Bytes(), size.HistoryBytes
	}
}
