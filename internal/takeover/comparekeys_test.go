package takeover

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorumkv/quorumkv/internal/etcddir"
)

func TestKeysMatchOnlyAtACommonRevision(t *testing.T) {
	for want, revisions := range map[string][]int64{"3 of 3": {7, 7, 7}, "2 of 3": {7, 7, 9000}, "too far apart": {7, 9000}, "not running": {7}} {
		var replies []reply
		for _, at := range revisions {
			replies = append(replies, reply{Status: Status{Content: &etcddir.Content{Index: uint64(at), Revision: at, Hashes: map[int64]uint64{at: 1}}}})
		}
		var r Report
		r.compareKeys(replies, 3)
		if !strings.Contains(fmt.Sprint(r), want) {
			t.Errorf("revisions %v: got %v, want %q", revisions, r, want)
		}
	}
}
