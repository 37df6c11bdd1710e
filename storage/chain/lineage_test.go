package chain_test

import (
	"slices"
	"testing"
	"testing/fstest"
	"time"

	"github.com/quorumkv/quorumkv/storage/chain"
)

func TestLineages(t *testing.T) {
	const none = "no file"
	folder := fstest.MapFS{}
	for hour, c := range []struct {
		revision int64
		lineage  string
	}{
		{10, none}, {20, none},
		{1, none}, {5, ""}, // an earlier build followed a wiped member, and the current one continued
		{30, "wiped again"}, {40, "wiped again"},
	} {
		began := time.Date(2026, 1, 1, hour, 0, 0, 0, time.UTC)
		name := chain.New(began, 7).Name + "/"
		folder[name+chain.CompleteName] = &fstest.MapFile{Data: []byte(chain.Mark{Revision: c.revision, Time: began.Add(time.Minute)}.String())}
		if c.lineage != none {
			folder[name+chain.LineageName] = &fstest.MapFile{Data: []byte(c.lineage)}
		}
	}
	all, err := chain.List(folder)
	if err != nil {
		t.Fatal(err)
	}
	var heads []chain.Head
	for _, c := range all {
		h, err := c.Head(folder)
		if err != nil {
			t.Fatal(err)
		}
		heads = append(heads, h)
	}
	lineages := chain.GroupLineages(heads)
	var sizes []int
	for _, l := range lineages {
		sizes = append(sizes, len(l))
	}
	if !slices.Equal(sizes, []int{2, 2, 2}) {
		t.Errorf("%v", lineages)
	}
}
